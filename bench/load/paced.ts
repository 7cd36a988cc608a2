/**
 * Appends at a steady rate, whether or not the server keeps up: see {@linkcode PacedPlan}.
 *
 * Appends that are due within a millisecond are sent at its end, and timed from then. So if a slow
 * append delays later ones, their latency includes that delay.
 *
 * @module
 */

import { randomBytes } from "node:crypto";
import { ResponseReader } from "./http_response.ts";
import { connect, Poller, receive, sendText, Ticker } from "./libc.ts";
import { answer, type PacedPlan, type PacedResult, planOf } from "./plan.ts";
import { appendRequest } from "./requests.ts";
import { Latencies, nowMicros } from "./stamp.ts";
import { Window } from "./window.ts";

const TICK_MICROS = 1000;
/** How long to wait for the last responses. */
const PATIENCE_MS = 10_000;

const plan = planOf<PacedPlan>();
/** Bodies are random parts of this text, so that compressing them takes work. */
const text = randomBytes(1 << 20).toString("hex");
const poller = new Poller();
const connections = new Map<number, Connection>();
const streams = Array.from({ length: plan.streams }, (_, n) => n);
const nodes = plan.nodes ?? [{ port: plan.port, pid: plan.pid, streams }];
let answered = 0;
const latencies = new Latencies(plan.perSecond * plan.seconds);
/** How late the load generator itself was. */
const lateness = new Latencies(plan.seconds * 1e6 / TICK_MICROS);

/** The connections to one node. */
class Pool {
  readonly streams: readonly number[];
  readonly #idle: Connection[] = [];
  /** The due times of appends that found no idle connection. The first `#begun` have one now. */
  readonly #waiting: number[] = [];
  #begun = 0;

  constructor(port: number, streams: readonly number[]) {
    this.streams = streams;
    for (let i = 0; i < plan.connections; i++) {
      const fd = connect(port);
      const connection = new Connection(fd, this);
      connections.set(fd, connection);
      this.#idle.push(connection);
      poller.add(fd);
    }
  }

  append(dueMicros: number): void {
    const connection = this.#idle.pop();
    if (connection === undefined) this.#waiting.push(dueMicros);
    else connection.append(dueMicros);
  }

  release(connection: Connection): void {
    const next = this.#waiting[this.#begun];
    if (next === undefined) return void this.#idle.push(connection);
    if (++this.#begun === this.#waiting.length) this.#waiting.length = this.#begun = 0;
    connection.append(next);
  }
}

/** A connection with at most one append in flight. */
class Connection {
  readonly #fd: number;
  readonly #pool: Pool;
  #dueMicros = 0;
  readonly #responses = new ResponseReader({
    onHead(status, head) {
      if (status >= 300) throw new Error(`an append was answered ${head.slice(0, 200)}`);
    },
    onBody() {},
    onEnd: () => {
      latencies.add(nowMicros() - this.#dueMicros);
      answered++;
      this.#pool.release(this);
    },
  });

  constructor(fd: number, pool: Pool) {
    this.#pool = pool;
    this.#fd = fd;
  }

  append(dueMicros: number): void {
    this.#dueMicros = dueMicros;
    const { streams } = this.#pool;
    const stream = streams[Math.floor(Math.random() * streams.length)];
    const start = Math.floor(Math.random() * (text.length - plan.messageBytes));
    const body = text.slice(start, start + plan.messageBytes);
    sendText(this.#fd, appendRequest(`${plan.prefix}s${stream}`, body));
  }

  take(bytes: Uint8Array, length: number): void {
    this.#responses.feed(bytes, length);
  }
}

const buffer = new Uint8Array(1 << 16);
const ticker = new Ticker(TICK_MICROS);
poller.add(ticker.fd);

/** Handles the descriptors that are ready. Returns whether a tick was due. */
function poll(): boolean {
  const ready = poller.wait(PATIENCE_MS);
  let ticked = false;
  for (let i = 0; i < ready; i++) {
    const fd = poller.ready(i);
    if (fd === ticker.fd) {
      ticked = true;
      ticker.take();
      continue;
    }
    const length = receive(fd, buffer);
    if (length === 0) throw new Error("the server closed a connection");
    if (length > 0) connections.get(fd)?.take(buffer, length);
  }
  return ticked;
}

/** Sends appends for `seconds`, and waits for their responses. */
function appendFor(seconds: number): void {
  const count = Math.floor(plan.perSecond * seconds);
  const ticks = Math.ceil(seconds * 1e6 / TICK_MICROS);
  const begin = nowMicros();
  // A ticker that is out of phase would add up to a tick to every latency.
  ticker.restart();
  answered = 0;
  let due = 0;
  for (let tick = 0; answered < count;) {
    if (!poll()) continue;
    for (const now = nowMicros(); tick < ticks && begin + (tick + 1) * TICK_MICROS <= now;) {
      tick++;
      lateness.add(now - (begin + tick * TICK_MICROS));
      const until = Math.floor(count * tick / ticks);
      for (; due < until; due++) pools[due % pools.length]?.append(begin + tick * TICK_MICROS);
    }
    if (nowMicros() > begin + seconds * 1e6 + PATIENCE_MS * 1000) {
      throw new Error(`of ${count} appends ${count - answered} were not answered`);
    }
  }
}

const pools = nodes.map(({ port, streams }) => new Pool(port, streams));
appendFor(plan.warmSeconds);
latencies.clear();
lateness.clear();
const window = new Window(nodes.map(({ pid }) => pid));
appendFor(plan.seconds);
const span = window.end();
const { count } = latencies;
const result: PacedResult = {
  perSecond: count * 1000 / span.wallMs,
  p50Ms: latencies.percentileMs(0.5),
  p99Ms: latencies.percentileMs(0.99),
  maxMs: latencies.percentileMs(1),
  lateP99Ms: lateness.percentileMs(0.99),
  cpuMicros: span.serverCpuMs * 1000 / count,
  loadShare: span.loadShare,
  othersShare: span.othersShare,
};
answer(result);
Deno.exit(0);
