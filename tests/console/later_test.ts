/** Scheduled messages in the console. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { consoleTest, openConsole } from "./console.ts";

consoleTest("a stream shows its scheduled messages, which can be cancelled", async ({ url }) => {
  const stream = new Ursula(url).stream("later/tea");
  await stream.create();
  await stream.append({ text: "first" }, { delayMs: 3_600_000, key: "kettle" });
  await stream.append({ text: "second" }, { delayMs: 7_200_000 });
  await using opened = await openConsole(url, "#/buckets/later/tea");
  const { page, press, see } = opened;
  await see("Scheduled (2)");
  await see("Key: kettle");
  await page.getByRole("button", { name: "Cancel…" }).first().click();
  await press("Cancel message");
  await see("Scheduled (1)");
  const left = await Array.fromAsync(stream.waiting());
  assert.deepEqual(left.map(({ messages }) => messages), [[{ text: "second" }]]);
});

consoleTest("the last of many scheduled messages can be seen and cancelled", async ({ url }) => {
  const stream = new Ursula(url).stream("later/many");
  await stream.create();
  const numbers = Array.from({ length: 25 }, (_, at) => at);
  for (const at of numbers) await stream.append({ at }, { delayMs: 3_600_000 + at * 60_000 });
  await using opened = await openConsole(url, "#/buckets/later/many");
  const { page, press, see } = opened;
  await press("Show more");
  await see('{"at":24}');
  await page.getByRole("button", { name: "Cancel…" }).last().click();
  await press("Cancel message");
  await see("Scheduled (24)");
  assert.equal(await page.getByRole("button", { name: "Cancel…" }).count(), 24);
  const left = await Array.fromAsync(stream.waiting(), ({ messages }) => messages[0]);
  assert.deepEqual(left, numbers.slice(0, -1).map((at) => ({ at })));
});
