/** What `follow()` makes of new streams that lack their first messages. */

import assert from "node:assert/strict";
import { type FollowedBatch, Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { serverFixture, SMALL } from "../server.ts";
import { JSON_TYPE, must, textAt } from "./copies.ts";
import { ctl } from "./ctl.ts";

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

/** Runs a command that must succeed. `redact` masks `kept`. */
async function run(...args: string[]): Promise<void> {
  const { code, stderr } = await ctl([...args, "--url", node().url], { stdin: "kept" });
  assert.equal(code, 0, stderr);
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

Deno.test("a copy only has a gap once retention has deleted messages that it had", async () => {
  await givenCut("/copied/a");
  const batch = await batchAfter("copied/*", () => run("copy", "/copied/a", "/copied/b"));
  assert.deepEqual([batch.stream, batch.messages, batch.skipped], ["copied/b", ["kept"], false]);
  await appendAndCut("/copied/b", ["next"]);
  assert.equal(await isTrimmed("copied/b"), true);
});

Deno.test("a copy that begins after the end of the stream that it replaces has a gap", async () => {
  await givenCut("/behind/a");
  await run("copy", "/behind/a", "/behind/b");
  await appendAndCut("/behind/a", ["missed", "last"]);
  const batch = await batchAfter("behind/*", () => run("copy", "/behind/a", "/behind/b"));
  assert.deepEqual([batch.stream, batch.messages, batch.skipped], ["behind/b", ["last"], true]);
});

Deno.test("a redacted stream only has a gap for a loop that retention had overtaken", async () => {
  const ursula = new Ursula(node().url), positionNow = () => ursula.stream("masked/a").info();
  await givenCut("/masked/a");
  const overtaken = await positionNow();
  await appendAndCut("/masked/a", ["missed", "kept"]);
  const current = await positionNow();
  const live = await batchAfter("masked/*", () => run("redact", "/masked/a", "--yes"));
  assert.deepEqual([live.messages, live.skipped], [["****"], false]);
  for (const [position, hasGap] of [[overtaken, true], [current, false]] as const) {
    const options = { positions: { "masked/a": position ?? assert.fail() }, live: false };
    const batches = await Array.fromAsync(ursula.follow("masked/*", options).batches());
    assert.equal(batches.some(({ skipped }) => skipped), hasGap);
  }
});

Deno.test("a slow reader learns of a gap, although its stream was replaced before it got there", async () => {
  const path = "/slow/a", filler = JSON.stringify(Array(1_000).fill("x".repeat(1_000)));
  await must(node(), "PUT", `/v1/stream${path}`, JSON_TYPE, "1");
  const response = await fetch(`${node().url}/__ursula/live?pattern=slow/*&trimmed=true`, {
    headers: { "accept-encoding": "identity" },
  });
  // More than the sockets' buffers take.
  for (let n = 0; n < 32; n++) await must(node(), "POST", path, JSON_TYPE, filler);
  await must(node(), "PATCH", path, { "stream-max-bytes": "1" });
  await appendAndCut(path, ["kept"]);
  await run("redact", path, "--yes");
  let text = "";
  for await (const chunk of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text = text.slice(-200) + chunk;
    if (text.includes('"****"')) break;
  }
  assert.match(text, /"trimmed":true,"encoding":"json","data":\["\*{4}"/);
});
