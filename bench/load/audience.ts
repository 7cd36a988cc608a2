/**
 * Many readers of one stream, its writer, and a bystander that appends to another stream: see
 * {@linkcode AudiencePlan}. All times count from when an append was due.
 *
 * @module
 */

import { beginConnect, connect, Poller } from "./libc.ts";
import { type Connection, receiveInto, SseReader, Writer } from "./live_clients.ts";
import { answer, type AudiencePlan, type AudienceResult, planOf } from "./plan.ts";
import { createRequest } from "./requests.ts";
import { sendAll } from "./seed.ts";
import { Latencies, nowMicros, stamped } from "./stamp.ts";
import { Window } from "./window.ts";

/** Differs from the writer's rate, so that the bystander meets every phase of a delivery. */
const BYSTANDER_HZ = 47;
/** Poll the writers after this many readers, so that their latency excludes this process's work. */
const READERS_PER_CHECK = 16;
/** How many readers connect every 50 ms, unless all connect at once. */
const RAMP = 100;
/** Outstanding messages count as lost once nothing has arrived for this long. */
const STALL_MICROS_MAX = 10e6;

const plan = planOf<AudiencePlan>();
const POPULAR = `${plan.prefix}popular`, OTHER = `${plan.prefix}other`;
const deliveries = new Latencies(2 * plan.readers * plan.hz * (plan.seconds + plan.warmSeconds));
const readers = new Poller(), connecting = new Poller(), writing = new Poller();
const connections = new Map<number, Connection>();

/** Appends at a fixed rate, one message at a time. */
class PacedWriter {
  readonly waits = new Latencies(100_000);
  sent = 0;
  readonly #writer: Writer;
  readonly #path: string;
  readonly #intervalMicros: number;
  #dueMicros = Infinity;
  #isStopped = false;
  #isWaiting = false;

  constructor(path: string, hz: number) {
    this.#path = path;
    this.#intervalMicros = 1e6 / hz;
    const fd = connect(plan.port);
    this.#writer = new Writer(fd, () => {
      this.waits.add(nowMicros() - this.#dueMicros);
      this.#dueMicros += this.#intervalMicros;
      this.#isWaiting = false;
    });
    connections.set(fd, this.#writer);
    writing.add(fd);
    // A response also ends the wait for readers.
    readers.add(fd);
  }

  start(): void {
    this.#dueMicros = nowMicros();
  }

  stop(): void {
    this.#isStopped = true;
  }

  writeIfDue(): void {
    if (this.#isStopped || this.#isWaiting || nowMicros() < this.#dueMicros) return;
    this.#isWaiting = true;
    this.sent++;
    this.#writer.write(this.#path, stamped(this.#dueMicros, plan.messageBytes));
  }
}

sendAll(plan.port, 2, (n) => createRequest(n === 0 ? POPULAR : OTHER));
const writer = new PacedWriter(POPULAR, plan.hz), bystander = new PacedWriter(OTHER, BYSTANDER_HZ);

function serveWriters(): void {
  for (let at = 0, ready = writing.wait(0); at < ready; at++) {
    receiveInto(writing.ready(at), connections.get(writing.ready(at)));
  }
  writer.writeIfDue();
  bystander.writeIfDue();
}

/** Calls `visit` for each ready socket of a poller. */
function poll(poller: Poller, timeoutMs: number, visit: (fd: number) => void): void {
  serveWriters();
  for (let at = 0, ready = poller.wait(timeoutMs); at < ready; at++) {
    visit(poller.ready(at));
    if (at % READERS_PER_CHECK === 0) serveWriters();
  }
}

/** Like a real client, a reader sends its request as soon as it is connected. */
function startConnected(): void {
  poll(connecting, 0, (fd) => {
    connecting.remove(fd);
    connections.set(fd, new SseReader(fd, POPULAR, "-1", deliveries));
    readers.add(fd);
  });
}

function runWhile(goesOn: () => boolean): void {
  while (goesOn()) {
    startConnected();
    poll(readers, 1, (fd) => receiveInto(fd, connections.get(fd)));
  }
}

function runFor(seconds: number): void {
  const endMicros = nowMicros() + seconds * 1e6;
  runWhile(() => nowMicros() < endMicros);
}

function connectReaders(count: number): void {
  for (let n = 0; n < count; n++) {
    connecting.addConnecting(beginConnect(plan.port));
    startConnected();
  }
}

if (!plan.isStorm) {
  for (let left = plan.readers; left > 0; left -= RAMP) {
    connectReaders(Math.min(RAMP, left));
    runFor(0.05);
  }
  runFor(1);
}
writer.start();
bystander.start();
runFor(plan.warmSeconds);
const delivered = deliveries.count;
for (const latencies of [deliveries, writer.waits, bystander.waits]) latencies.clear();
const window = new Window(plan.pid);
if (plan.isStorm) connectReaders(plan.readers);
runFor(plan.seconds);
const span = window.end();
writer.stop();
bystander.stop();
const missing = (): number => plan.readers * writer.sent - delivered - deliveries.count;
for (let before = Infinity; missing() > 0 && missing() < before;) {
  before = missing();
  const deadlineMicros = nowMicros() + STALL_MICROS_MAX;
  runWhile(() => missing() === before && nowMicros() < deadlineMicros);
}
if (missing() !== 0) throw new Error(`${missing()} messages have not arrived`);
const result: AudienceResult = {
  p50Ms: deliveries.percentileMs(0.5),
  p99Ms: deliveries.percentileMs(0.99),
  writerP99Ms: writer.waits.percentileMs(0.99),
  bystanderP50Ms: bystander.waits.percentileMs(0.5),
  bystanderP99Ms: bystander.waits.percentileMs(0.99),
  serverShare: span.serverCpuMs / span.wallMs,
  loadShare: span.loadShare,
  othersShare: span.othersShare,
};
answer(result);
Deno.exit(0);
