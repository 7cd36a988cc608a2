import assert from "node:assert/strict";
import { generateKeyPairSync, sign } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { SimClock } from "./clock.ts";
import { SimProcess, simulateGlobals } from "./globals.ts";
import { SimRandom } from "./random.ts";

function simulated(clock = new SimClock(), seed = 1): Disposable {
  const fetch = () => Promise.reject(new Error("not used"));
  return simulateGlobals({ clock, random: new SimRandom(seed), fetch });
}

/** Fails unless a promise settles without a turn of the event loop. */
async function inMicrotasks<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const result = promise.finally(() => isSettled = true);
  for (let turn = 0; turn < 100; turn++) await Promise.resolve();
  assert.ok(isSettled);
  return result;
}

Deno.test("simulateGlobals() has time and timers follow the clock", async () => {
  const clock = new SimClock();
  using _globals = simulated(clock);
  const times: number[] = [];
  const interval = setInterval(() => times.push(performance.now()), 400);
  setTimeout(() => clearInterval(interval), 1_000);
  const signal = AbortSignal.timeout(2_000);
  await clock.run(2_000.5);
  assert.deepEqual([times, signal.reason.name], [[400, 800], "TimeoutError"]);
  assert.equal(new Date().toISOString(), "2026-01-01T00:00:02.000Z");
  assert.equal(new Date(5).getTime(), 5);
});

Deno.test("simulateGlobals() gives random values that only depend on the seed", () => {
  const draw = (seed: number) => {
    using _globals = simulated(undefined, seed);
    return [Math.random(), crypto.randomUUID(), crypto.getRandomValues(new Uint32Array(2))];
  };
  assert.deepEqual(draw(1), draw(1));
  for (const [at, value] of draw(1).entries()) assert.notDeepEqual(value, draw(2)[at]);
});

Deno.test("simulateGlobals() restores everything, and cancels the timers that are left", async () => {
  const all = () => [
    ...[fetch, setTimeout, clearInterval, Date, Date.now, performance.now, Math.random],
    ...[AbortSignal.timeout, crypto.subtle, crypto.randomUUID, crypto.getRandomValues],
  ];
  const [before, clock] = [all(), new SimClock()];
  {
    using _globals = simulated(clock);
    assert.throws(simulated, /only one run/);
    setInterval(() => assert.fail(), 10);
  }
  assert.deepEqual(all(), before);
  assert.equal(await clock.step(), false);
});

Deno.test("simulateGlobals() leaves nothing that the client waits for to another thread", async () => {
  const data = new TextEncoder().encode("data");
  const digest = await crypto.subtle.digest("SHA-256", data);
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const signature = new Uint8Array(sign(null, data, privateKey));
  using _globals = simulated();
  const { subtle } = crypto;
  assert.deepEqual(await inMicrotasks(subtle.digest("SHA-256", data)), digest);
  const jwk = publicKey.export({ format: "jwk" });
  const key = await inMicrotasks(subtle.importKey("jwk", jwk, "Ed25519", false, ["verify"]));
  assert.equal(await inMicrotasks(subtle.verify("Ed25519", key, signature, data)), true);
  assert.equal(await inMicrotasks(subtle.verify("Ed25519", key, signature, digest)), false);
  const text = new Blob([data]).stream().pipeThrough(new TextDecoderStream());
  const body = text.pipeThrough(new TextEncoderStream());
  assert.equal(await inMicrotasks(new Response(body).text()), "data");
  const request = new Request("http://node-1", { method: "POST", body: new Blob([data]) });
  assert.deepEqual(await inMicrotasks(request.bytes()), data);
});

Deno.test("globals.ts loads all modules that the client imports on demand", () => {
  const folder = new URL("../../client/", import.meta.url);
  const globals = readFileSync(new URL("./globals.ts", import.meta.url), "utf8");
  for (const name of readdirSync(folder).filter((name) => /(?<!_test)\.ts$/.test(name))) {
    const text = readFileSync(new URL(name, folder), "utf8");
    for (const [, file] of text.matchAll(/\bimport\("\.\/(.+?)"\)/g)) {
      assert.ok(globals.includes(`"../../client/${file}"`), file);
    }
  }
});

Deno.test("SimProcess.kill() stops the timers of this process only", async () => {
  const clock = new SimClock();
  using _globals = simulated(clock);
  const calls: unknown[] = [];
  const processes = [new SimProcess("one"), new SimProcess("other")];
  for (const process of processes) {
    process.run(async () => {
      await Promise.resolve();
      setInterval(() => calls.push(SimProcess.current?.name), 10);
    });
  }
  await clock.run(10);
  processes[0]?.kill();
  await clock.run(10);
  assert.deepEqual(calls, ["one", "other", "other"]);
});
