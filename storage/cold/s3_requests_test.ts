import assert from "node:assert/strict";
import { createHash, createHmac } from "node:crypto";
import { pause } from "../../io/mod.ts";
import { failsWith, patterned } from "../../tests/cold/expectations.ts";
import { SlowLink } from "../../tests/cold/slow_link.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { ColdError, unlessAborted } from "./mod.ts";
import { S3Requests, Sha256 } from "./s3_requests.ts";

const REPEAT_MS = 10_000;
const NEVER = new Promise<never>(() => {});

/** An error of the AWS SDK. */
function answered(name: string, status: number): Error {
  return Object.assign(new Error(name), { name, $metadata: { httpStatusCode: status } });
}

const SLOW_DOWN = answered("SlowDown", 503);

function given(renew = () => Promise.resolve(false)) {
  const clock = new SimClock();
  const random = new SimRandom(1);
  const options = { name: "s3://objects", requestMsMax: 30_000, repeatMsMax: REPEAT_MS };
  const requests = new S3Requests({ ...options, clock, random, renew });
  /** The time of each request. */
  const sentMs: number[] = [];
  /** Fails once for each given error. */
  const work = (...failures: Error[]) => () => {
    sentMs.push(clock.monotonicMs());
    const failure = failures.shift();
    return failure === undefined ? Promise.resolve("done") : Promise.reject(failure);
  };
  return { clock, requests, sentMs, work };
}

Deno.test("S3Requests.ask() repeats requests after temporary errors, with longer and longer pauses", async () => {
  const { clock, requests, sentMs, work } = given();
  const reset = Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
  const failures = [SLOW_DOWN, answered("InternalError", 500), reset, answered("", 502), SLOW_DOWN];
  assert.equal(await clock.until(requests.ask("a", {}, work(...failures))), "done");
  const pauses = sentMs.slice(1).map((ms, at) => ms - (sentMs[at] ?? 0));
  assert.equal(pauses.length, 5);
  pauses.forEach((ms, at) => {
    const longest = 100 * 2 ** at;
    assert.ok(ms >= longest / 2 && ms <= longest, `${ms} ms is pause ${at}`);
  });
});

Deno.test("S3Requests.ask() doesn't repeat rejected requests", async () => {
  const { clock, requests, sentMs, work } = given();
  const denied = requests.ask("a", {}, work(answered("AccessDenied", 403)));
  await clock.until(failsWith("denied", denied, "a"));
  const over = requests.ask("a", {}, work(answered("NoSuchUpload", 404)));
  await clock.until(failsWith("unavailable", over, "a"));
  assert.equal(sentMs.length, 2);
});

Deno.test("S3Requests.ask() sends requests once during an outage, and repeats them afterwards", async () => {
  const { clock, requests, sentMs, work } = given();
  const forever = Array.from({ length: 99 }, () => SLOW_DOWN);
  const lost = () => clock.until(failsWith("unavailable", requests.ask("a", {}, work(...forever))));
  await lost();
  const [beganMs, sent] = [clock.monotonicMs(), sentMs.length];
  assert.ok(beganMs >= REPEAT_MS / 2 && beganMs < REPEAT_MS / 2 + 2_000, `${beganMs}`);
  for (let at = 0; at < 5; at++) await lost();
  assert.deepEqual([clock.monotonicMs(), sentMs.length], [beganMs, sent + 5], "no one waits");
  assert.equal(await clock.until(requests.ask("a", {}, work())), "done");
  assert.equal(await clock.until(requests.ask("a", {}, work(SLOW_DOWN))), "done");
});

Deno.test("S3Requests.ask() stops repeating a request after a while, even if others succeed", async () => {
  const { clock, requests, work } = given();
  const forever = Array.from({ length: 99 }, () => SLOW_DOWN);
  let isOver = false;
  const others = (async () => {
    while (!isOver) {
      await requests.ask("b", {}, work());
      await pause(clock, 500);
    }
  })();
  await clock.until(failsWith("unavailable", requests.ask("a", {}, work(...forever)), "a"));
  assert.ok(clock.monotonicMs() >= REPEAT_MS, `${clock.monotonicMs()}`);
  isOver = true;
  await clock.until(others);
});

Deno.test("S3Requests.ask() can be aborted, even during a pause", async () => {
  const { clock, requests, work } = given();
  const ending = new AbortController();
  const reason = new Error("the reader has no more patience");
  clock.setTimer(120, () => ending.abort(reason));
  const forever = Array.from({ length: 99 }, () => SLOW_DOWN);
  const asking = requests.ask("a", { signal: ending.signal }, work(...forever));
  await clock.until(assert.rejects(asking, (error) => error === reason));
  assert.equal(clock.monotonicMs(), 120);
});

Deno.test("S3Requests.ask() aborts a first attempt that takes unusually long", async () => {
  const { clock, requests } = given();
  let sent = 0;
  const work = (signal: AbortSignal) => {
    if (++sent > 1) return Promise.resolve(clock.monotonicMs());
    return new Promise<number>((_, reject) => {
      signal.addEventListener("abort", () => reject(new Error("aborted")));
    });
  };
  const doneMs = await clock.until(requests.ask("a", { firstMsMax: 5_000 }, work));
  assert.ok(doneMs >= 5_000 && doneMs <= 5_100, `${doneMs}`);
});

Deno.test("S3Requests.ask() renews credentials once for all requests", async () => {
  let [renewals, isNew] = [0, true];
  const renew = async () => {
    renewals++;
    await Promise.resolve();
    return isNew;
  };
  const { clock, requests, work } = given(renew);
  const expired = answered("ExpiredToken", 400);
  const asking = Array.from({ length: 9 }, () => requests.ask("a", {}, work(expired)));
  assert.deepEqual(new Set(await clock.until(Promise.all(asking))), new Set(["done"]));
  assert.equal(renewals, 1);
  isNew = false;
  await clock.until(failsWith("denied", requests.ask("a", {}, work(expired)), "a"));
  assert.equal(renewals, 2);
});

Deno.test("Sha256.digest() returns the hash of all parts, large or small, in any order", async () => {
  const rows = [[], [0], [3], [100_000], [100_000, 3], [3, 100_000], [70_000, 70_000, 5], [65_536]];
  const reused = new Sha256();
  for (const lengths of rows) {
    const pieces = lengths.map((length, seed) => patterned(length, seed));
    const expected = createHash("sha256");
    const hash = new Sha256();
    reused.reset();
    for (const piece of pieces) for (const each of [expected, hash, reused]) each.update(piece);
    const sum = new Uint8Array(expected.digest());
    assert.deepEqual(await hash.digest(), sum, lengths.join());
    assert.deepEqual(await reused.digest(), sum, lengths.join());
  }
});

Deno.test("Sha256.digest() returns an HMAC if there is a secret", async () => {
  for (const length of [5, 100_000]) {
    const expected = createHmac("sha256", "secret").update(patterned(length)).digest();
    for (const secret of ["secret", new TextEncoder().encode("secret")]) {
      const hash = new Sha256(secret);
      hash.update(patterned(length));
      assert.deepEqual(await hash.digest(), new Uint8Array(expected));
    }
  }
});

Deno.test("S3Requests.ask() doesn't repeat a request that its caller has given up", async () => {
  const { clock, requests } = given();
  const controller = new AbortController(), { signal } = controller;
  const late = new ColdError("unavailable", "s3://objects", "a", "no response in time");
  // A retry would spin without any timer, so the clock has to advance on its own.
  let readings = 0;
  clock.monotonicMs = () => readings++;
  const asked = requests.ask("a", { signal }, (aborted) => unlessAborted(NEVER, aborted));
  controller.abort(late);
  await assert.rejects(asked, (reason) => reason === late);
  assert.ok(readings < 10, `${readings}`);
});

Deno.test("S3Requests.ask() retries after a timeout, even if the attempt ignores its signal", async () => {
  const { clock, requests, work } = given();
  const attempts = [() => NEVER, work(SLOW_DOWN), work()];
  assert.equal(
    await clock.until(requests.ask("a", {}, () => attempts.shift()?.() ?? NEVER)),
    "done",
  );
  await clock.until(failsWith("unavailable", requests.ask("a", {}, () => NEVER), "a"));
});

Deno.test("S3Requests.ask() doesn't take throttled requests for missing keys for an outage", async () => {
  const { clock, requests, work } = given();
  for (let count = 0; count < 10; count++) {
    const asked = requests.ask("a", {}, work(SLOW_DOWN, answered("NoSuchKey", 404)));
    await clock.until(failsWith("not_found", asked, "a"));
    await clock.run(3_000);
  }
});

Deno.test("S3Requests.ask() sends 64 requests at a time, and skips those that were aborted", async () => {
  const { clock, requests } = given();
  const aborting = new AbortController(), sent: Record<number, number> = {};
  const work = () => {
    sent[clock.monotonicMs()] = (sent[clock.monotonicMs()] ?? 0) + 1;
    return pause(clock, 8_000);
  };
  const ask = (length: number, signal?: AbortSignal) =>
    Promise.allSettled(Array.from({ length }, () => requests.ask("a", { signal }, work)));
  const asked = Promise.all([ask(64), ask(10, aborting.signal), ask(70)]);
  aborting.abort();
  await clock.until(asked);
  assert.deepEqual(sent, { 0: 64, 8_000: 64, 16_000: 6 });
});

/** Uploads whose progress shows every 100 ms, or only at first, as behind a proxy that buffers. */
function givenUploads(bytesPerSecond: number, isBuffered: boolean) {
  const { clock, requests } = given(), link = new SlowLink(clock, bytesPerSecond);
  const startsMs: number[] = [];
  const upload = () =>
    requests.ask("a", {}, (signal) => {
      const note = () => requests.timeoutOf(signal)?.noteUpload();
      startsMs.push(clock.monotonicMs());
      note();
      return link.carry(8e6, signal, isBuffered ? undefined : note);
    });
  return { clock, link, startsMs, upload };
}

Deno.test("S3Requests.ask() only starts an upload again once it has stopped moving", async () => {
  const { clock, link, startsMs, upload } = givenUploads(40_000, false);
  await clock.until(upload(), 300_000);
  assert.deepEqual([startsMs, clock.monotonicMs()], [[0], 200_000]);
  const second = upload();
  await clock.run(50_050);
  link.bytesPerSecond = 0;
  await clock.run(31_000);
  link.bytesPerSecond = 8e6;
  await clock.until(second);
  assert.deepEqual(startsMs.map((ms) => Math.floor(ms / 1_000)), [0, 200, 280]);
});

Deno.test("S3Requests.ask() learns how long buffers hide an upload, up to a limit and for a while", async () => {
  const { clock, link, startsMs, upload } = givenUploads(160_000, true);
  for (let count = 0; count < 20; count++) await clock.until(upload(), 300_000);
  assert.equal(startsMs.length, 21, "only the first one is repeated");
  link.bytesPerSecond = 0;
  const failure = async () =>
    (await clock.until(failsWith("unavailable", upload(), "a"), 300_000)).message;
  assert.match(await failure(), /within 120000 ms/);
  await clock.run(600_000);
  assert.match(await failure(), /within 60000 ms/, "after 30 s for the first attempt");
});
