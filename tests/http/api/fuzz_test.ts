/**
 * Sends random requests over TCP. The server must respond in time with errors of the table, need
 * limited memory, and lose nothing.
 *
 * `URSULA_FUZZ_SEED=…` repeats the requests of a run. `URSULA_FUZZ_MS=…` sets the duration.
 */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../long.ts";
import { Api, send } from "../client.ts";
import { assertErrorShape, pause } from "../expect.ts";
import { anyRequest, type FuzzRequest } from "../fuzz_requests.ts";
import { type RawAnswer, RawConnection } from "../raw.ts";
import { TestFile } from "../test_file.ts";

/** How long to send requests. */
const FUZZ_MS = Number(Deno.env.get("URSULA_FUZZ_MS") ?? (isLong ? 60_000 : 1_500));
const SEED = Number(Deno.env.get("URSULA_FUZZ_SEED") ?? Date.now() % 2 ** 31);

/** With a slower response, the server hangs. A flag limits long-polls to 200 ms. */
const ANSWER_MS_MAX = 10_000;

/** Number of requests at the same time, each with its own connection, to test races. */
const AT_ONCE_MAX = 8;

/**
 * An endless body pauses at this size, three times the limit, so the server can't wait for more. How
 * much was sent by the time of the response means nothing, since the rest is discarded at full speed.
 */
const ENDLESS_BYTES_MAX = 96 * 1024 * 1024;
const ENDLESS_MS_MAX = 300_000;

/** Maximum growth of the process, for streams in memory and the garbage collector. */
const GROWTH_BYTES_MAX = 768 * 1024 * 1024;

const file = new TestFile();
const api = new Api(file.process({ memory: true, args: ["--long-poll-timeout", "200ms"] }));

file.test("the server responds to any request in time, with errors of the table, and loses nothing", async () => {
  console.log(`seed ${SEED}, ${FUZZ_MS} ms`);
  await api.send("PUT", "/fuzz-bucket");
  const control = await api.create("text/plain");
  const before = await api.server.residentBytes();
  const statuses = new Map<number | string, number>();
  let written = "";
  let rounds = 0;

  const round = async (requests: readonly FuzzRequest[]): Promise<void> => {
    const outcomes = await Promise.all(requests.map(attempt));
    for (const outcome of outcomes) statuses.set(outcome, (statuses.get(outcome) ?? 0) + 1);
    if (++rounds % 50 !== 0) return;
    const line = `${rounds}\n`;
    await api.append(control, "text/plain", line);
    written += line;
    const read = await send(`${api.url}${control}?offset=${written.length - line.length}`, "GET");
    assert.equal(read.text, line);
  };
  let last = Promise.resolve();
  const property = fc.property(
    fc.array(anyRequest, { minLength: 1, maxLength: AT_ONCE_MAX }),
    (requests) => last = round(requests),
  );
  await fc.assert(property, {
    seed: SEED,
    numRuns: Number.MAX_SAFE_INTEGER,
    plugins: [fc.interruptAfterTimeLimit(FUZZ_MS)],
    endOnFailure: true,
  });
  // After the time limit, the last round may still be running.
  await last;

  assert.ok(api.server.alive, `the server ended:\n${await api.server.stderr()}`);
  assert.equal((await api.get(control)).text, written);
  assert.equal((await api.get("/healthz")).status, 200);
  const grown = await api.server.residentBytes() - before;
  const counts = [...statuses].map(([status, count]) => `${status}×${count}`).sort().join(" ");
  console.log(`${rounds} rounds: ${counts}; memory grew by ${Math.round(grown / 2 ** 20)} MiB`);
  assert.ok(grown < GROWTH_BYTES_MAX);
});

file.test("endless bodies are rejected at the limit, and need limited memory", async () => {
  const before = await api.server.residentBytes();
  const path = await api.create("application/octet-stream");
  let peak = 0;
  let watching = true;
  const watch = (async () => {
    for (; watching && api.server.alive; await pause(50)) {
      peak = Math.max(peak, await api.server.residentBytes());
    }
  })();
  const refusals = await Promise.all(Array.from({ length: 24 }, () => endless(path)));
  watching = false;
  await watch;
  for (const answer of refusals) {
    if (answer === undefined) continue;
    assert.ok([413, 503].includes(answer.status), `${answer.status} ${answer.text}`);
    assertErrorShape(answer);
  }
  assert.equal((await api.head(path)).headers.get("stream-next-offset"), "0".repeat(20));
  const grown = Math.round((peak - before) / 2 ** 20);
  console.log(`24 endless bodies: memory grew by ${grown} MiB`);
  assert.ok(peak - before < GROWTH_BYTES_MAX);
});

file.test("connections without complete requests don't affect others", async () => {
  const beginnings = [
    "",
    "G",
    "GET /",
    "GET / HTTP/1.1\r\n",
    "GET / HTTP/1.1\r\nhost: x\r\nx: ",
    "\0",
    "\x16\x03\x01",
  ];
  const idle: RawConnection[] = [];
  for (let at = 0; at < 210; at++) {
    const connection = await RawConnection.open(api.server.address);
    await connection.write(beginnings[at % beginnings.length] ?? "");
    idle.push(connection);
  }
  const path = await api.create("text/plain", "a");
  for (let at = 0; at < 20; at++) await api.append(path, "text/plain", "b");
  assert.equal((await api.get(path)).text.length, 21);
  for (const connection of idle) connection[Symbol.dispose]();
});

/** Sends chunks until the server responds or closes the connection. Never ends the body. */
async function endless(path: string): Promise<RawAnswer | undefined> {
  const size = 256 * 1024;
  const piece = new TextEncoder().encode(`${size.toString(16)}\r\n${"x".repeat(size)}\r\n`);
  using connection = await RawConnection.open(api.server.address);
  let answered = false, wroteMs = performance.now();
  const sending = (async () => {
    try {
      await connection.write(
        `POST ${path} HTTP/1.1\r\nhost: x\r\ncontent-type: application/octet-stream\r\n` +
          "transfer-encoding: chunked\r\n\r\n",
      );
      for (let sent = 0; !answered && sent < ENDLESS_BYTES_MAX; sent += size) {
        await connection.write(piece);
        wroteMs = performance.now();
      }
    } catch {
      // The connection was closed, which is also fine.
    }
  })();
  // The bodies have most of a gigabyte, so only a server that neither reads nor responds hangs.
  const watchdog = setInterval(() => {
    if (performance.now() - wroteMs > 30_000) connection[Symbol.dispose]();
  }, 1_000);
  const answer = await connection.answer(ENDLESS_MS_MAX).finally(() => clearInterval(watchdog));
  answered = true;
  connection[Symbol.dispose]();
  await sending;
  return answer;
}

/** Sends a request and checks the response. Returns the status, or how the connection has ended. */
async function attempt(request: FuzzRequest): Promise<number | string> {
  using connection = await RawConnection.open(api.server.address);
  let answer: RawAnswer | undefined;
  try {
    const writing = (async () => {
      try {
        for (const piece of request.pieces) await connection.write(piece);
        if (request.truncated) await connection.closeWrite();
      } catch {
        // The server can respond and close the connection before reading everything.
      }
    })();
    answer = await connection.answer(ANSWER_MS_MAX, { head: request.head, skipEvents: true });
    await writing;
  } catch (error) {
    assert.fail(`${error}: ${request.label}`);
  }
  if (answer === undefined) return "closed";
  judge(answer, request);
  return answer.status;
}

function judge(answer: RawAnswer, request: FuzzRequest): void {
  const { status } = answer;
  assert.ok(status >= 200 && (status < 500 || status === 503), `${status} for ${request.label}`);
  if (status < 400 || request.head) return;
  // Deno's HTTP parser sends its own errors without a body.
  const bare = answer.bytes.length === 0 && !answer.headers.has("content-type");
  if (bare && [400, 405, 414, 417, 431, 501, 505].includes(status)) return;
  assertErrorShape(answer, request.label);
}
