/**
 * SIGTERM: current requests are finished, live reads end normally, and the exit code is 0. Also
 * tests which other processes can start.
 */

import assert from "node:assert/strict";
import { send } from "../http/client.ts";
import { assertError, assertStatus, eventually, hasLiveReaders } from "../http/expect.ts";
import { type RawAnswer, RawConnection } from "../http/raw.ts";
import { EventReader } from "../http/sse.ts";
import { runProgram, SMALL, startServer } from "../server.ts";
import { pause } from "./random.ts";
import { begun, Writer } from "../writers/writer.ts";
import { isLong, variants } from "../long.ts";

const TYPE = { "content-type": "text/plain" };
const STOP_MS_MAX = 10_000;
/** Requests have 5 s to finish, but there are none. */
const IDLE_STOP_MS_MAX = 5_000;

for (const cores of ["1", "2"]) {
  Deno.test(`SIGTERM ends live reads normally and exits with 0 within 10 s (${cores} cores)`, async () => {
    await using server = await startServer({ args: ["--core-count", cores] });
    const paths = Array.from({ length: 10 }, (_, at) => `${server.url}/v1/stream/stop/s${at}`);
    for (const path of paths) await send(path, "PUT", { headers: TYPE, body: "a" });
    const readers = await Promise.all(
      paths.map((path) => EventReader.open(`${path}?offset=-1&live=sse`)),
    );
    for (const reader of readers) {
      assert.equal(await reader.data(), "a");
      await reader.control();
    }
    const polls = paths.map((path) =>
      fetch(`${path}?offset=1&live=long-poll&timeout_ms=60000`).then(async (response) => {
        await response.text();
        return response.status;
      })
    );
    // A request that the server hasn't read yet may find its connection closed.
    await hasLiveReaders(server, 2 * paths.length);
    const began = performance.now();
    const stopping = server.stop();
    // The responses are complete, and no connection was reset.
    for (const reader of readers) {
      for (const event of await reader.rest(STOP_MS_MAX)) {
        assert.doesNotMatch(event.data, /streamClosed/, "a server that stops closes no stream");
      }
    }
    for (const status of await Promise.all(polls)) {
      assert.ok([200, 204, 503].includes(status), `a long-poll ended with ${status}`);
    }
    const exit = await stopping;
    const took = performance.now() - began;
    assert.equal(exit.code, 0, await server.stderr());
    assert.ok(took < STOP_MS_MAX, `${took} ms`);
    console.log(`stopped in ${Math.round(took)} ms`);
    for (const reader of readers) await reader[Symbol.asyncDispose]();
  });
}

Deno.test("two SIGTERMs at the same time count as one, because npx and terminals repeat it", async () => {
  await using server = await startServer({ env: SMALL });
  await send(`${server.url}/v1/stream/a`, "PUT", { headers: TYPE, body: "a" });
  const { pid } = server;
  // A paused process gets both signals together, however slowly they are sent.
  Deno.kill(pid, "SIGSTOP");
  Deno.kill(pid, "SIGINT");
  const stopping = server.stop();
  Deno.kill(pid, "SIGCONT");
  const { code } = await stopping;
  assert.equal(code, 0);
  assert.match(await server.stderr(), /stopped: /);
});

/**
 * Sends an append with two bytes, of which only the first is sent before the server stops.
 *
 * @param lateMs when the second one is sent. By default, that never happens.
 */
async function uploadDuringStop(cores: string, lateMs?: number): Promise<RawAnswer | undefined> {
  await using server = await startServer({ env: SMALL, args: ["--core-count", cores] });
  await send(`${server.url}/v1/stream/a`, "PUT", { headers: TYPE });
  using connection = await RawConnection.open(server.address);
  const head = "POST /v1/stream/a HTTP/1.1\r\nhost: a\r\ncontent-type: text/plain\r\n";
  await connection.write(`${head}content-length: 2\r\nexpect: 100-continue\r\n\r\n`);
  // The server has begun to read the body.
  assert.match(await connection.head() ?? "", /^HTTP\/1.1 100 /);
  await connection.write("x");
  const began = performance.now();
  const stopping = server.stop();
  if (lateMs !== undefined) {
    await eventually(async () => / stopping: /.test(await server.stderr()), "it begins to stop");
    await pause(lateMs);
    await connection.write("y").catch(() => {});
  }
  const answer = await connection.answer();
  assert.equal((await stopping).code, 0, await server.stderr());
  assert.ok(performance.now() - began < STOP_MS_MAX);
  return answer;
}

Deno.test("SIGTERM waits for a body that is being sent", async () => {
  assert.equal((await uploadDuringStop("2", 500))?.status, 204);
});

Deno.test("SIGTERM aborts a body that takes too long, with an error that doesn't blame the client", async () => {
  for (const cores of variants(["2", "1"])) {
    assertError(await uploadDuringStop(cores), "shutting_down");
  }
});

Deno.test("SIGTERM under load loses no acknowledged data, and exits with 0", async () => {
  await using server = await startServer({ env: SMALL, args: ["--core-count", "2"] });
  const writers = Array.from(
    { length: 20 },
    (_, at) => new Writer(server, `/v1/stream/term/s${at}`, false),
  );
  const stop = new AbortController();
  const running = Promise.all(writers.map((writer) => writer.run(stop.signal)));
  await begun(writers);
  for (let round = 0; round < (isLong ? 3 : 1); round++) {
    await pause(500);
    const exit = await server.stop();
    assert.equal(exit.code, 0, await server.stderr());
    await server.restart();
  }
  stop.abort();
  await running;
  for (const writer of writers) await writer.settle();
  for (const writer of writers) {
    const { text } = await send(server.url + writer.path, "GET");
    assert.ok(text === writer.content(writer.acknowledged), writer.path);
  }
  console.log(`${writers.reduce((sum, writer) => sum + writer.acknowledged, 0)} appends`);
});

Deno.test("SIGTERM doesn't wait for connections without a request", async () => {
  await using server = await startServer({ env: SMALL, memory: true });
  using _unused = await RawConnection.open(server.address);
  using partial = await RawConnection.open(server.address);
  await partial.write("GET /healthz HTTP/1.1\r\n");
  // Connections are accepted in order.
  assertStatus(await send(`${server.url}/healthz`, "GET"), 200);
  const began = performance.now();
  assert.equal((await server.stop()).code, 0);
  const took = performance.now() - began;
  assert.ok(took < IDLE_STOP_MS_MAX, `${took} ms`);
});

Deno.test("a second process with the same data directory fails without affecting the first one", async () => {
  await using server = await startServer({ env: SMALL });
  const url = `${server.url}/v1/stream/mine`;
  await send(url, "PUT", { headers: TYPE, body: "a" });
  const rounds = isLong ? 3 : 1, expected = `a${"b".repeat(rounds)}`;
  for (let at = 0; at < rounds; at++) {
    const second = await runProgram([
      "--listen",
      "127.0.0.1:0",
      "--data-dir",
      server.dataDir,
    ]);
    assert.equal(second.code, 1, second.stderr);
    assert.ok(second.stderr.includes(server.dataDir), `it names the folder: ${second.stderr}`);
    assert.match(second.stderr, /another|in use|lock|already/i);
    assert.doesNotMatch(second.stderr, /^\s+at .*:\d+:\d+/m, "no stack trace for an operator");
    assert.doesNotMatch(second.stdout, /listening on/);
    assert.equal((await send(url, "POST", { headers: TYPE, body: "b" })).status, 204);
  }
  assert.equal((await send(url, "GET")).text, expected);
  await server.kill();
  // The lock of a killed process has no effect.
  await server.restart();
  assert.equal((await send(`${server.url}/v1/stream/mine`, "GET")).text, expected);
});

Deno.test("--core-count can change between starts with the same data", async () => {
  await using server = await startServer({ env: SMALL, args: ["--core-count", "1"] });
  const paths = Array.from({ length: 60 }, (_, at) => `/v1/stream/cores/s${at}`);
  for (const path of paths) await send(server.url + path, "PUT", { headers: TYPE });
  let expected = "";
  for (const cores of variants(["2", "3", "1", "2"], 3)) {
    await server.restart(["--core-count", cores]);
    await Promise.all(
      paths.map((path) => send(server.url + path, "POST", { headers: TYPE, body: cores })),
    );
    expected += cores;
    for (const path of paths) assert.equal((await send(server.url + path, "GET")).text, expected);
  }
});

Deno.test("starting on a port that is in use fails with a clear message", async () => {
  await using server = await startServer({ env: SMALL, memory: true });
  const { hostname, port } = server.address;
  const second = await runProgram([
    "--listen",
    `${hostname}:${port}`,
    "--admin-listen",
    "127.0.0.1:0",
    "--raft-memory",
    "--core-count",
    "1",
  ]);
  assert.equal(second.code, 1, second.stderr);
  assert.ok(second.stderr.includes(String(port)), second.stderr);
  assert.equal((await send(`${server.url}/healthz`, "GET")).status, 200);
});
