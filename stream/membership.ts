/** Applies the commands for a group's size, and for the table of nodes and groups. @module */

import type { SIZE_COMMANDS } from "./group_size.ts";
import type { Handlers } from "./handlers.ts";
import type { PLACEMENT_COMMANDS } from "./placement.ts";
import { copyText } from "./text.ts";

/** Applies `resize`. */
export const SIZE_HANDLERS: Handlers<typeof SIZE_COMMANDS> = {
  resize(state, { voters, copies }) {
    state.intendedSize = { voters, copies };
    return { ok: "done" };
  },
};

/** Applies `place`. */
export const PLACEMENT_HANDLERS: Handlers<typeof PLACEMENT_COMMANDS> = {
  place(state, { version, table }) {
    if (version === state.placement.version) {
      state.placement = { version: version + 1, table: copyText(table) };
    }
    return { ok: "done" };
  },
};
