/** Checkpoints and cut beginnings with the options that only this client has. See also the contract. */

import assert from "node:assert/strict";
import { type OpenOptions, type Stream, Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const ursula = new Ursula((await sharedServer()).url);
const newName = (): string => `boards/${crypto.randomUUID()}`;

/** Returns the states, gaps and messages of a loop, in their order. */
async function load(stream: Stream, options: OpenOptions = {}): Promise<unknown[]> {
  const all: unknown[] = [];
  const onSnapshot = (state: unknown) => all.push({ state }), onGap = () => all.push("GAP");
  for await (const one of stream.open({ live: false, onSnapshot, onGap, ...options })) {
    all.push(one);
  }
  return all;
}

Deno.test("a checkpoint keeps its bytes or its exact JSON", async () => {
  const states = [[undefined, new Uint8Array([0, 255])], ["text", '{"n":1.0}']] as const;
  for (const [json, state] of states) {
    const stream = ursula.stream(newName(), { json });
    await stream.create();
    await stream.saveCheckpoint(state, (await stream.append("1")).offset);
    await stream.append("2");
    assert.deepEqual(await load(stream, { from: "checkpoint" }), [{ state }, "2"]);
  }
});

Deno.test("a loop from a checkpoint fails without onSnapshot", async () => {
  const stream = ursula.stream(newName());
  await stream.create();
  await stream.saveCheckpoint("state", (await stream.append("a")).offset);
  const reader = stream.open({ from: "checkpoint", live: false });
  await assert.rejects(Array.fromAsync(reader), { code: "snapshot_ignored" });
});

Deno.test("a state without an offset is refused before any request", async () => {
  const stream = ursula.stream(newName());
  for (const method of ["saveCheckpoint", "publishSnapshot"] as const) {
    // @ts-expect-error: a program in JavaScript can leave it out
    await assert.rejects(stream[method]("state"), { name: "TypeError", message: /offset/ });
  }
});

Deno.test("follow() refuses to start at checkpoints", async () => {
  // @ts-expect-error: a program in JavaScript can pass it
  const reader = ursula.follow("boards/*", { from: "checkpoint", live: false });
  await assert.rejects(Array.fromAsync(reader), /can't start at checkpoint/);
});

Deno.test("a fork that begins with a snapshot has no gap", async () => {
  const source = ursula.stream(newName()), fork = ursula.stream(newName());
  await source.create();
  await source.publishSnapshot("state", (await source.append("a")).offset);
  await source.append("b");
  await fork.create({ forkOf: source.name });
  for (const from of [undefined, "checkpoint"]) {
    assert.deepEqual(await load(fork, { from }), [{ state: "state" }, "b"]);
  }
});

Deno.test("only a reader from the beginning is told that a snapshot has expired", async () => {
  const stream = ursula.stream(newName());
  await stream.create({ maxAgeSeconds: 1 });
  await stream.publishSnapshot("state", (await stream.append("a")).offset);
  await stream.append("b");
  await eventually(async () => (await load(stream)).join() === "GAP", "all has expired", 30_000);
  await stream.retain({ maxAgeSeconds: 0 });
  await stream.append("c");
  for (const options of [{ from: "start" }, { since: "beginning" }, { times: true }]) {
    assert.deepEqual(await load(stream, options), ["GAP", "c"]);
  }
  for (const options of [{ since: "1h" }, { onSnapshot: undefined }]) {
    assert.deepEqual(await load(stream, options), ["c"]);
  }
});
