/**
 * Writes to many streams and reads from all nodes while something happens to the cluster. Checks
 * afterwards that nothing was lost, duplicated or mixed up.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Following, LiveReader } from "../writers/live_reader.ts";
import { eventually, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { contentOf, difference } from "../writers/read_back.ts";
import { Writer } from "../writers/writer.ts";

/** Options of {@linkcode Load.during}. */
export interface LoadOptions {
  /** Number of streams, each with one writer. Every third one is a JSON stream. @default 40 */
  readonly streams?: number;
  /** Number of live readers, half with SSE and half with long-polls, on all nodes. @default 12 */
  readonly readers?: number;
  /** Pause of a writer after each response in ms. @default 10 */
  readonly paceMs?: number;
}

/** The longest time in which a stream accepted no writes. */
export interface Gap {
  readonly ms: number;
  readonly path: string;
}

/** Maximum time until every stream accepts a write again. */
const PROGRESS_MS_MAX = 60_000;
/** Maximum time for the last message of each writer and reader. */
const SETTLE_MS_MAX = 60_000;
/** Number of loads in each cluster. It names their streams, which must not depend on other tests. */
const loads = new WeakMap<Cluster, number>();

/** A running load. */
export class Load {
  readonly cluster: Cluster;
  readonly writers: readonly Writer[];
  readonly #readers: readonly LiveReader[];
  readonly #stopWriting = new AbortController();
  readonly #stopReading = new AbortController();
  readonly #writing: Promise<unknown>;
  readonly #reading: Promise<unknown>;

  private constructor(cluster: Cluster, options: LoadOptions) {
    const count = 1 + (loads.get(cluster) ?? 0), name = `load-${count}`;
    loads.set(cluster, count);
    this.cluster = cluster;
    this.writers = Array.from(
      { length: options.streams ?? 40 },
      (_, at) =>
        new Writer(
          cluster,
          `/v1/stream/${name}-${at % 5}/s${at}`,
          at % 3 === 0,
          { paceMs: options.paceMs ?? 10, firstNode: at, attemptMs: 1_000, requestsPerNode: 40 },
        ),
    );
    const texts = this.writers.filter((writer) => !writer.json);
    this.#readers = Array.from({ length: options.readers ?? 12 }, (_, at) => {
      const writer = texts[at % texts.length] as Writer; // there is one: some writers are not JSON
      const following: Following = Math.floor(at / cluster.nodes.length) % 2 === 0
        ? "sse"
        : "long-poll";
      const node = cluster.node(at % cluster.nodes.length + 1);
      return new LiveReader(writer.model, following, () => node);
    });
    this.#writing = Promise.all(
      this.writers.map((writer) => writer.run(this.#stopWriting.signal)),
    );
    this.#reading = Promise.all(
      this.#readers.map((reader) => reader.run(this.#stopReading.signal)),
    );
    this.#writing.catch(() => {});
    this.#reading.catch(() => {});
  }

  /**
   * Writes and reads while `body` runs. Then waits until all nodes are ready, and reads all streams
   * from each one. Throws an error if anything is wrong.
   */
  static async during(
    cluster: Cluster,
    options: LoadOptions,
    body: (load: Load) => Promise<void>,
  ): Promise<void> {
    const load = new Load(cluster, options);
    try {
      await load.#unlessBroken(load.progress());
      await load.#unlessBroken(body(load));
      await load.#settle();
      await load.verify();
    } finally {
      load.#stopWriting.abort();
      load.#stopReading.abort();
      await Promise.allSettled([load.#writing, load.#reading]);
    }
    console.error(`  ${load.summary}`);
  }

  /** A summary of all writes in one line. */
  get summary(): string {
    const total = this.writers.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
    const repeated = this.writers.reduce((sum, writer) => sum + writer.requests.repeated, 0);
    return `${total} appends on ${this.writers.length} streams, ${repeated} repeated`;
  }

  /** Resolves when every stream has accepted another write. */
  async progress(timeoutMs = PROGRESS_MS_MAX): Promise<void> {
    const before = new Map(this.writers.map((writer) => [writer, writer.acknowledged]));
    const waiting = () =>
      this.writers.filter((writer) => writer.acknowledged <= (before.get(writer) ?? 0));
    const hasProgressed = () => {
      if (waiting().length === 0) return true;
      this.cluster.assertAlive();
    };
    const what = () => {
      const [first] = waiting();
      return `${waiting().length} streams take a write; ${first?.path}: ${first?.requests.lastTrouble}`;
    };
    await eventually(hasProgressed, what, timeoutMs);
  }

  /** Returns the longest time without writes for any stream since `fromMs`. */
  longestGap(fromMs: number): Gap {
    const now = performance.now();
    let longest: Gap = { ms: 0, path: "" };
    for (const writer of this.writers) {
      const ms = writer.longestGapMs(fromMs, now);
      if (ms > longest.ms) longest = { ms, path: writer.path };
    }
    return longest;
  }

  /** Clears the reasons for repeated requests. */
  forgetLuck(): void {
    for (const writer of this.writers) writer.requests.worstLuck = [];
  }

  /** Why the most repeated request since {@linkcode Load.forgetLuck} was repeated. */
  get worstLuck(): readonly string[] {
    return this.writers.map(({ requests }) => requests.worstLuck)
      .reduce((worst, luck) => luck.length > worst.length ? luck : worst);
  }

  /** Does something to the cluster, continues to write for a while, and returns the longest gap. */
  async gapOf(act: () => unknown, afterMs = 1_000): Promise<Gap> {
    const fromMs = performance.now();
    await act();
    await pause(afterMs);
    await this.progress();
    return this.longestGap(fromMs);
  }

  /**
   * Prints and checks {@linkcode Load.gapOf}. The default limit is high because the machine may be
   * busy. Tests on simulated time set strict ones.
   */
  async fault(
    what: string,
    act: () => Promise<void> | void,
    { gapMsMax = 5_000, afterMs }: { gapMsMax?: number; afterMs?: number } = {},
  ): Promise<Gap> {
    const gap = await this.gapOf(act, afterMs);
    console.log(`  ${what}: longest gap ${Math.round(gap.ms)} ms`);
    assert.ok(
      gap.ms <= gapMsMax,
      `${what}: ${gap.path} took no write for ${Math.round(gap.ms)} ms`,
    );
    return gap;
  }

  /** Compares all streams on every running node with the acknowledged messages. */
  async verify(): Promise<void> {
    this.cluster.assertAlive();
    await Promise.all(this.cluster.running.map(async (node) => {
      for (const writer of this.writers) {
        const found = await contentOf(node, writer.path);
        const expected = writer.content(writer.acknowledged);
        assert.ok(
          found === expected,
          `${writer.path} through node ${node.id}: ${difference(found, expected)}`,
        );
      }
    }));
  }

  /** Stops writing, and waits for the last responses and until readers have everything. */
  async #settle(): Promise<void> {
    const stop = AbortSignal.timeout(SETTLE_MS_MAX);
    this.#stopWriting.abort();
    await this.#writing;
    await this.#unlessBroken((async () => {
      await this.cluster.ready();
      await Promise.all(this.writers.map((writer) => writer.settle(stop)));
      const late = ({ offset, model }: LiveReader) => offset < model.tail;
      while (this.#readers.some(late) && !stop.aborted) await pause(20);
    })());
    this.#stopReading.abort();
    await this.#reading;
    for (const { offset, model } of this.#readers) assert.equal(offset, model.tail, model.path);
  }

  /** Waits for `work`, but fails if a writer or reader fails meanwhile. */
  async #unlessBroken(work: Promise<void>): Promise<void> {
    await Promise.race([
      work,
      this.#writing.then(() => work),
      this.#reading.then(() => work),
    ]);
  }
}
