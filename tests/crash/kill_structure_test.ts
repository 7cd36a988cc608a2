/**
 * SIGKILL while streams, buckets and forks are created and deleted. Each change must be complete or
 * have no effect.
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { send } from "../http/client.ts";
import { type ServerProcess, SMALL, startServer } from "../server.ts";
import { broken } from "../writers/requests.ts";
import { pause, random, SEED } from "./random.ts";

const KILLS = isLong ? 5 : 1;
const FORKS_MIN = 20;
const TYPE = { "content-type": "text/plain" };

/** Whether a path should exist. Unknown after a crash. */
type Belief = "there" | "gone" | "unknown";

Deno.test("forks, deletes and buckets are consistent after SIGKILL", async () => {
  console.log(`seed ${SEED}`);
  const next = random(SEED + 2);
  await using server = await startServer({ env: SMALL, args: ["--core-count", "2"] });
  for (let at = 0; at < 4; at++) await sendUntil(server, "PUT", source(at), "source", [201, 200]);

  const forks = new Map<string, Belief>();
  const buckets = new Map<string, Belief>();
  const stop = new AbortController();
  let changes = 0;
  const forker = async (worker: number) => {
    const turn = random(SEED + worker);
    for (let at = 0; !stop.signal.aborted; at++) {
      const path = `/v1/stream/forks-${worker}/f${at % 30}`;
      const create = forks.get(path) !== "there" || turn() < 0.3;
      forks.set(
        path,
        await change(
          forks.get(path),
          create,
          () =>
            create
              ? send(server.url + path, "PUT", {
                headers: { "stream-forked-from": source(at % 30 % 4) },
              })
              : send(server.url + path, "DELETE"),
        ),
      );
      if (forks.get(path) !== "unknown") changes++;
    }
  };
  const bucketeer = async (worker: number) => {
    for (let at = 0; !stop.signal.aborted; at++) {
      const path = `/kill-bucket-${worker}-${at % 10}`;
      const create = buckets.get(path) !== "there";
      buckets.set(
        path,
        await change(
          buckets.get(path),
          create,
          () => send(server.url + path, create ? "PUT" : "DELETE"),
        ),
      );
    }
  };
  const running = Promise.all([1, 2, 3, 4].flatMap((at) => [forker(at), bucketeer(at)]));

  const crashing = (async () => {
    await eventually(() => forks.size > FORKS_MIN, "there are enough forks");
    for (let kill = 0; kill < KILLS; kill++) {
      await pause(300 + next() * 700);
      await server.kill();
      await server.restart(["--core-count", String(1 + kill % 2)]);
    }
    const before = changes;
    await eventually(() => changes > before + FORKS_MIN, "forks change again");
    stop.abort();
  })();
  await Promise.race([Promise.all([crashing, running]), running]);
  await crashing;

  let there = 0;
  let unknown = 0;
  for (const [path, belief] of forks) {
    if (belief === "unknown") unknown++;
    if (await takeAway(server, path, belief)) there++;
    // The path must accept a new stream. Or the last step of a fork is completed first, whose path
    // was reserved until now.
    const free = await sendUntil(server, "PUT", path, "plain", [201, 409], "path_reserved");
    if (free.status === 409) {
      assert.equal(belief, "unknown", `${path}: ${free.text}`);
      assert.ok(await takeAway(server, path, belief), `${path}: ${free.text}`);
      there++;
      await sendUntil(server, "PUT", path, "plain", [201]);
    }
    assert.equal((await send(server.url + path, "GET")).text, "plain", path);
  }
  for (const [path, belief] of buckets) {
    const { status } = await patiently(() => send(server.url + path, "GET"));
    if (belief === "there") assert.equal(status, 200, path);
    else if (belief === "gone") assert.equal(status, 404, path);
    await sendUntil(server, "PUT", path, undefined, [200, 201]);
    await sendUntil(server, "PUT", `${path}/s`, "x", [201]);
    await sendUntil(server, "DELETE", `${path}/s`, undefined, [204]);
    await sendUntil(server, "DELETE", path, undefined, [204]);
  }
  // There is no hidden fork left, so deleting the sources removes them immediately.
  for (let at = 0; at < 4; at++) {
    await sendUntil(server, "DELETE", source(at), undefined, [204]);
    await sendUntil(server, "PUT", source(at), "anew", [201]);
  }
  console.log(`${forks.size} forks, ${there} there, ${unknown} unknown; ${buckets.size} buckets`);
  assert.ok(forks.size > FORKS_MIN);
});

Deno.test("a stream has the same configuration and producers after SIGKILL", async () => {
  await using server = await startServer({ env: SMALL });
  const url = () => `${server.url}/v1/stream/kept/s`;
  const producer = (seq: number) => ({
    ...TYPE,
    "producer-id": "p",
    "producer-epoch": "3",
    "producer-seq": String(seq),
  });
  await send(url(), "PUT", { headers: { ...TYPE, "stream-ttl": "3600" } });
  await send(url(), "POST", { headers: { ...producer(0), "stream-seq": "m" }, body: "a" });
  const before = await send(url(), "HEAD");
  await server.kill();
  await server.restart();
  const after = await send(url(), "HEAD");
  for (const name of ["stream-next-offset", "stream-ttl", "stream-incarnation", "content-type"]) {
    assert.equal(after.headers.get(name), before.headers.get(name), name);
  }
  assert.equal((await send(url(), "POST", { headers: producer(0), body: "a" })).status, 204);
  assert.equal(
    (await send(url(), "POST", { headers: { ...TYPE, "stream-seq": "a" }, body: "x" })).status,
    409,
  );
  const close = { headers: { ...producer(1), "stream-closed": "true" }, body: "b" };
  assert.equal((await send(url(), "POST", close)).status, 200);
  await server.kill();
  await server.restart();
  assert.equal((await send(url(), "POST", close)).status, 204);
  const read = await send(url(), "GET");
  assert.equal(read.text, "ab");
  assert.equal(read.headers.get("stream-closed"), "true");
});

/** Deletes a fork. Returns false if it doesn't exist, as expected. */
async function takeAway(server: ServerProcess, path: string, belief: Belief): Promise<boolean> {
  const answer = await patiently(() => send(server.url + path, "GET"));
  const what = `${path} believed ${belief}: ${answer.status} ${answer.text}`;
  if (answer.status !== 200) {
    assert.equal(answer.status, 404, what);
    assert.notEqual(belief, "there", what);
    return false;
  }
  assert.notEqual(belief, "gone", what);
  assert.equal(answer.text, "source", what);
  await sendUntil(server, "DELETE", path, undefined, [204]);
  return true;
}

function source(at: number): string {
  return `/v1/stream/sources/s${at}`;
}

/** Returns whether a path should exist after a create or delete. */
async function change(
  before: Belief | undefined,
  create: boolean,
  act: () => Promise<{ status: number; text: string }>,
): Promise<Belief> {
  try {
    const { status, text } = await act();
    if (create && (status === 201 || status === 200)) return "there";
    if (!create && status === 204) return "gone";
    // After a crash, the previous request may already have been applied.
    if (!create && status === 404 && before === "unknown") return "gone";
    if (status === 503 || status === 424) return "unknown";
    if (status === 409 && /path_reserved|bucket_busy/.test(text)) return before ?? "unknown";
    throw new Error(`${create ? "create" : "delete"} of a path ${before}: ${status} ${text}`);
  } catch (error) {
    if (!broken(error)) throw error;
    await pause(20);
    return "unknown";
  }
}

/** Repeats a read while the server returns temporary errors. */
function patiently<T extends { status: number }>(act: () => Promise<T>): Promise<T> {
  return eventually(async () => {
    const answer = await act();
    return answer.status !== 503 && answer;
  }, "a read gets no 503");
}

/**
 * Repeats a request until its status is in `statuses` and its text doesn't contain `wait`. The
 * server completes interrupted changes meanwhile.
 */
async function sendUntil(
  server: ServerProcess,
  method: string,
  path: string,
  body: string | undefined,
  statuses: readonly number[],
  wait?: string,
): Promise<{ status: number; text: string }> {
  let last = "";
  return await eventually(
    async () => {
      const answer = await send(server.url + path, method, { headers: TYPE, body });
      last = `${answer.status} ${answer.text}`;
      return statuses.includes(answer.status) && !(wait && answer.text.includes(wait)) && answer;
    },
    () => `${method} ${path} returns ${statuses}, not ${last}`,
    60_000,
    50,
  );
}
