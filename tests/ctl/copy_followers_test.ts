/** What `follow()` makes of new streams that lack their first messages. */

import assert from "node:assert/strict";
import { type FollowedBatch, Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { serverFixture, SMALL } from "../server.ts";
import { JSON_TYPE, must, textAt } from "./copies.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const node = serverFixture({ env: SMALL, memory: true });

/** Appends messages to a stream from {@linkcode givenCut}, and waits until only the last is left. */
async function appendAndCut(path: string, messages: readonly string[]): Promise<void> {
  await must(node(), "POST", path, JSON_TYPE, JSON.stringify(messages));
  const left = JSON.stringify(messages.slice(-1));
  await eventually(async () => await textAt(node(), path) === left, "retention has cut it");
}

async function givenCut(path: string): Promise<void> {
  await must(node(), "PUT", `/v1/stream${path}`, { ...JSON_TYPE, "stream-max-bytes": "1" });
  await appendAndCut(path, ["old", "kept"]);
}

/** Returns the first batch with messages that a running loop gets after `act`. */
async function batchAfter(pattern: string, act: () => Promise<unknown>): Promise<FollowedBatch> {
  for await (const batch of new Ursula(node().url).follow(pattern, { onUpToDate: act }).batches()) {
    if (batch.messages.length > 0) return batch;
  }
  return assert.fail("the loop has ended");
}

/** Whether a reader that knows no stream of a pattern is told of deleted messages. */
async function isTrimmed(pattern: string): Promise<boolean> {
  const path = `/__ursula/live?pattern=${pattern}&id=~&live=long-poll&trimmed=true`;
  return (await must(node(), "GET", path)).text.includes('"trimmed":true');
}

Deno.test("a fork only has a gap once retention has deleted messages of its own", async () => {
  await givenCut("/forked/a");
  const headers = { "stream-forked-from": "/forked/a", "stream-max-bytes": "1" };
  const batch = await batchAfter("forked/*", () => must(node(), "PUT", "/forked/b", headers));
  assert.deepEqual([batch.stream, batch.messages, batch.skipped], ["forked/b", ["kept"], false]);
  await appendAndCut("/forked/b", ["own"]);
  assert.equal(await isTrimmed("forked/b"), false);
  await appendAndCut("/forked/b", ["next"]);
  assert.equal(await isTrimmed("forked/b"), true);
});
