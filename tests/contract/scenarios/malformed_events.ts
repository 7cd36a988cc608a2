/** After a garbled server-sent event, a reader gets its messages again, or the client's own error. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { editEvents } from "../faults.ts";
import { sharedReads } from "../network.ts";
import { MANY, startFollower, startReaders } from "../readers.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";

/** Each gets an event that ends with `"data":["target"]}`. */
const EDITS: Record<string, (event: string) => string> = {
  "a cut string": (event) => event.replace(/get".*/, ""),
  "cut fields": (event) => event.replace(/"offset".*/, ""),
  "data that is no array": (event) => event.replace(/\["target.*\]/, '{"a":1234}'),
  "an empty array": (event) => event.replace(/\["target.*\]/, "[]"),
  "no offset": (event) => event.replace(/"offset":"[^"]*",/, ""),
};

const KINDS = {
  "a shared response": {
    feature: "shared reads",
    start: (context: Context, jsonText: boolean) => startReaders(context, MANY, jsonText),
  },
  "follow()": { feature: "follow", start: startFollower },
} as const;

export const MALFORMED_EVENTS: Scenario[] = forEach(
  KINDS,
  (who, { feature, start }) =>
    forEach(
      EDITS,
      (what, edit) =>
        forEach({ JSON: false, "JSON text": true }, (mode, jsonText) => ({
          name: `${who} of ${mode} has an event with ${what}`,
          needs: jsonText ? [feature, "json text"] : [feature],
          async run(context) {
            let isGarbled = false;
            const garbleOne = editEvents((event) => {
              if (isGarbled || !event.includes('"target"')) {
                return event;
              }
              isGarbled = edit(event) !== event;
              return edit(event);
            });
            context.network.inject(sharedReads, garbleOne);
            const [reader] = await start(context, jsonText);
            assert.ok(reader);
            const { stream, call } = reader;
            const stored = ["first"];
            // The first messages may arrive by long-polls.
            await eventually(
              async () => {
                await context.server.append(stream, "target");
                stored.push("target");
                return isGarbled;
              },
              "an event is garbled",
              WAIT_MS_MAX,
            );
            await context.server.append(stream, "last");
            const expected = [...stored, "last"].map((text) => jsonText ? `"${text}"` : text);
            const hasLast = () => call.messages.includes(expected.at(-1));
            await eventually(
              () => call.outcome ?? hasLast(),
              "the reader ends or catches up",
              WAIT_MS_MAX,
            );
            if (call.outcome) await call.fails({ maybeApplied: false });
            const { messages } = call;
            assert.deepEqual(
              messages,
              call.outcome ? expected.slice(0, messages.length) : expected,
            );
          },
        })),
    ),
);
