/**
 * Live readers, and the writers that feed them: see {@linkcode LivePlan}.
 *
 * Writers and readers share one thread, one `epoll` and one clock. A message is stamped when it is
 * sent, and counts as delivered when the last digit of its stamp has arrived.
 *
 * @module
 */

import { connect, Poller } from "./libc.ts";
import { type Connection, receiveInto, SseReader, Writer } from "./live_clients.ts";
import { answer, type LivePlan, type LiveResult, planOf } from "./plan.ts";
import { createRequest } from "./requests.ts";
import { sendAll } from "./seed.ts";
import { Latencies, nowMicros, stamped } from "./stamp.ts";
import { residentBytes, Window } from "./window.ts";

const plan = planOf<LivePlan>();
const pathOf = (stream: number) => `${plan.prefix}s${stream}`;
const expected = plan.readers * plan.hz * plan.seconds;
/** Connections that write, each to several streams if there are more. */
const WRITERS_MAX = 200;
const GAP_SECONDS = 0.2;
const latencies = new Latencies(expected * 2);
const poller = new Poller();
const connections = new Map<number, Connection>();

function poll(timeoutMs: number): void {
  const ready = poller.wait(timeoutMs);
  for (let i = 0; i < ready; i++) receiveInto(poller.ready(i), connections.get(poller.ready(i)));
}

function open<C extends Connection>(make: (fd: number) => C): C {
  const fd = connect(plan.port);
  const connection = make(fd);
  connections.set(fd, connection);
  poller.add(fd);
  return connection;
}

function openReaders(): void {
  const readers: { readonly hasBegun: boolean }[] = [];
  for (let i = 0; i < plan.readers; i++) {
    const path = pathOf(i % plan.streams);
    readers.push(open((fd) => new SseReader(fd, path, "now", latencies)));
    poll(0);
  }
  const deadline = performance.now() + 10_000;
  while (readers.some(({ hasBegun }) => !hasBegun) && performance.now() < deadline) poll(50);
}

/** Writes to the streams round-robin, at an even rate, for `seconds`. */
function writeFor(seconds: number, writers: Writer[], perSecond = plan.hz * plan.streams): void {
  const interval = 1e6 / perSecond;
  const begin = nowMicros();
  const end = begin + seconds * 1e6;
  let due = begin;
  for (let n = 0;;) {
    const now = nowMicros();
    if (now >= end) return;
    if (now >= due) {
      writers[n % writers.length]?.write(
        pathOf(n++ % plan.streams),
        stamped(now, plan.messageBytes),
      );
      due += interval;
      poll(0);
    } else {
      // Round up, so that the load generator doesn't spend CPU time on busy-waiting. A write can
      // then be a millisecond late, but its stamp has the actual time.
      poll(Math.ceil((due - now) / 1000));
    }
  }
}

sendAll(plan.port, plan.streams, (n) => createRequest(pathOf(n)));
const writers = Array.from(
  { length: Math.min(plan.streams, WRITERS_MAX) },
  () => open((fd) => new Writer(fd)),
);
// Also keeps the first messages from counting as memory for readers.
writeFor(plan.warmSeconds, writers, plan.agingPerSecond);
const beforeBytes = residentBytes(plan.pid);
openReaders();
writeFor(plan.warmSeconds, writers);
const results: LiveResult[] = [];
while (results.length < plan.rounds) {
  // The messages that waited while the previous round was evaluated must not count.
  writeFor(GAP_SECONDS, writers);
  latencies.clear();
  const window = new Window(plan.pid);
  writeFor(plan.seconds, writers);
  const span = window.end();
  const deliveries = latencies.count;
  results.push({
    deliveries,
    deliveredShare: deliveries / expected,
    p50Ms: latencies.percentileMs(0.5),
    p99Ms: latencies.percentileMs(0.99),
    p999Ms: latencies.percentileMs(0.999),
    serverShare: span.serverCpuMs / span.wallMs,
    cpuMicros: span.serverCpuMs * 1000 / deliveries,
    addedBytes: residentBytes(plan.pid) - beforeBytes,
    loadShare: span.loadShare,
    othersShare: span.othersShare,
  });
}
answer(results);
Deno.exit(0);
