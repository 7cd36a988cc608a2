import { IF_MATCH } from "../../protocol/mod.ts";
import { APPEND, APPEND_OR_DELETE, READ, type Routes } from "../action.ts";
import type { SharedContext } from "../context.ts";
import { OPERATION } from "../exchange.ts";
import { append } from "../streams/append.ts";
import { cancelWaiting, listWaiting } from "./waiting.ts";

/** Routes of messages for later, by pattern. */
export const LATER_ROUTES: Routes<SharedContext> = {
  "/{bucket}/{stream}/later": {
    POST: {
      purpose: "[Append a message for later](later.md#over-http)",
      access: APPEND,
      stores: "body",
      open: "briefly",
      operation: OPERATION.append,
      precondition: IF_MATCH,
      canWait: true,
      handle(context, exchange, route, query) {
        // Without a time, it is refused instead of appended at once.
        exchange.fields.delivery ??= {};
        return append(context, exchange, route, query);
      },
    },
    GET: {
      purpose: "[List the messages that wait](later.md#over-http)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.later,
      handle: listWaiting,
    },
    DELETE: {
      purpose: "[Cancel a message that waits](later.md#over-http)",
      access: APPEND_OR_DELETE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.later,
      handle: cancelWaiting,
    },
  },
};
