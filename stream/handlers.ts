import type { Command, CommandOf } from "./commands.ts";
import type { GroupData } from "./group_data.ts";
import type { Outcome } from "./outcomes.ts";

/** A function for each of these rows of `COMMANDS`. It applies the command, completely or not at all. */
export type Handlers<Rows> = {
  readonly [T in keyof Rows & Command["type"]]: (
    state: GroupData,
    command: CommandOf<T>,
  ) => Outcome;
};
