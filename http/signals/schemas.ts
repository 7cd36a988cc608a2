import { type Feature, inPath } from "../openapi/description.ts";
import { anyJson, text } from "../../protocol/schema.ts";
import { ANY_DATA, events, NO_STREAM } from "../openapi/terms.ts";
import { CHANNEL_BYTES_MAX } from "./send.ts";

const CHANNEL = inPath(
  "channel",
  text("Any name for a kind of signals.", {
    minLength: 1,
    maxLength: CHANNEL_BYTES_MAX,
    examples: ["typing"],
  }),
);

/** Describes signals for OpenAPI. */
export const SIGNAL_SCHEMAS: Feature = {
  title: "Signals",
  routes: {
    "POST /{bucket}/{stream}/signals/{channel}": {
      id: "sendSignal",
      details: "A signal reaches those who listen at this moment, and is never stored.",
      parameters: [CHANNEL],
      body: {
        content: { "application/json": anyJson(), "text/plain": text(), ...ANY_DATA },
        isOptional: true,
      },
      responses: { 204: { meaning: "The signal is on its way." } },
      errors: [...NO_STREAM, "signal_limit"],
    },
    "GET /{bucket}/{stream}/signals/{channel}": {
      id: "listenToSignals",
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
