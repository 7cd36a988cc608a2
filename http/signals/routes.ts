import { anyJson, text } from "../../protocol/schema.ts";
import { READ, type Routes, SIGNAL } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { inPath } from "../openapi/description.ts";
import { ANY_DATA, events, NO_STREAM } from "../openapi/terms.ts";
import { respondError } from "../reply.ts";
import type { SignalsContext } from "./context.ts";
import { respondSignals } from "./events.ts";
import { CHANNEL_BYTES_MAX, isTooLong, LONG_CHANNEL, sendSignal } from "./send.ts";

const CHANNEL = inPath(
  "channel",
  text("Any name for a kind of signals.", {
    minLength: 1,
    maxLength: CHANNEL_BYTES_MAX,
    examples: ["typing"],
  }),
);

/** Routes of signals, by pattern. */
export const SIGNAL_ROUTES: Routes<SignalsContext> = {
  "/{bucket}/{stream}/signals/{channel}": {
    POST: {
      id: "sendSignal",
      purpose: "[Send a signal](#signals)",
      access: SIGNAL,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.signal,
      handle: sendSignal,
      details: "A signal reaches the clients that are currently listening, and is never stored.",
      parameters: [CHANNEL],
      body: {
        content: { "application/json": anyJson(), "text/plain": text(), ...ANY_DATA },
        isOptional: true,
      },
      responses: { 204: { meaning: "The signal is on its way." } },
      errors: [...NO_STREAM, "signal_limit"],
    },
    GET: {
      id: "listenToSignals",
      purpose: "[Listen to signals](#signals)",
      access: READ,
      stores: "nothing",
      open: "long",
      operation: OPERATION.sse,
      handle: (context, exchange, { key, offset: channel }) =>
        isTooLong(channel)
          ? respondError("path_too_long", {}, { message: LONG_CHANNEL })
          : respondSignals(context, exchange, key, channel),
      parameters: [CHANNEL],
      responses: {
        200: {
          meaning: "Signals, as they are sent.",
          content: events("`data` events with text or JSON, and `binary` events in Base64."),
        },
      },
      errors: NO_STREAM,
    },
  },
};
