import assert from "node:assert/strict";
import { Serial } from "./serial.ts";

Deno.test("Serial starts work when the previous one has ended, also with a failure", async () => {
  const serial = new Serial(), first = Promise.withResolvers(), events: string[] = [];
  const failed = assert.rejects(serial.run(() => first.promise), /broken/);
  const second = serial.run(() => events.push("second"));
  const ended = serial.ended().then(() => events.push("ended"));
  await new Promise((resolve) => setTimeout(resolve));
  assert.deepEqual(events, []);
  first.reject(new Error("broken"));
  await Promise.all([failed, ended]);
  assert.deepEqual([await second, events], [1, ["second", "ended"]]);
});
