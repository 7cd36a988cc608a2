import { READ, type Routes, SIGNAL } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { respondError } from "../reply.ts";
import type { SignalsContext } from "./context.ts";
import { respondSignals } from "./events.ts";
import { isTooLong, LONG_CHANNEL, sendSignal } from "./send.ts";

/** Routes of signals, by pattern. */
export const SIGNAL_ROUTES: Routes<SignalsContext> = {
  "/{bucket}/{stream}/signals/{channel}": {
    POST: {
      purpose: "[Send a signal](#signals)",
      access: SIGNAL,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.signal,
      handle: sendSignal,
    },
    GET: {
      purpose: "[Listen to signals](#signals)",
      access: READ,
      stores: "nothing",
      open: "long",
      operation: OPERATION.sse,
      handle: (context, exchange, { key, offset: channel }) =>
        isTooLong(channel)
          ? respondError("path_too_long", {}, { message: LONG_CHANNEL })
          : respondSignals(context, exchange, key, channel),
    },
  },
};
