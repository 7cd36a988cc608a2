/**
 * An app with jobs, folds, snapshots and scheduled messages, written for the client of any release.
 * Each stream gets the sales 0, 1, 2 and so on, so its count determines all that a server must have.
 *
 * @module
 */

import assert from "node:assert/strict";
import type * as Client from "../../client/mod.ts";
import { eventually, pause } from "../http/expect.ts";

interface Sale {
  readonly key: string;
  readonly value: number;
}

/** What happens to a stream besides its appends. */
interface Kind {
  readonly fold?: Client.FoldOptions;
  readonly hasSnapshots?: boolean;
  readonly delayMs?: number;
}

/** The messages of `orders/*` are jobs. */
const STREAMS: Readonly<Record<string, Kind>> = {
  "orders/plain": {},
  "orders/folded": { fold: { snapshotEvery: 128 } },
  "orders/trimmed": { fold: { snapshotEvery: 128, trim: true } },
  "orders/listed": { hasSnapshots: true },
  "orders/later": { delayMs: 300 },
  "books/trimmed": { fold: { snapshotEvery: 128, trim: true } },
  "books/listed": { hasSnapshots: true },
};
const PACE_MS = 200;
const SNAPSHOT_EVERY = 3;
/** The first attempt of every so many jobs fails. */
const FAILURE_EVERY = 25;
/** Writers wait for the worker beyond this, or a busy machine would pile up jobs. */
const OPEN_JOBS_MAX = 5;
const PATIENCE_MS = 90_000;

const hasJobs = (name: string): boolean => name.startsWith("orders/");
const saleOf = (value: number): Sale => ({ key: `item-${value % 3}`, value });
const salesOf = (count: number): Sale[] => Array.from({ length: count }, (_, at) => saleOf(at));

function totalsOf(sales: readonly Sale[]): unknown {
  return Object.fromEntries(Array.from(Map.groupBy(sales, ({ key }) => key), ([key, same]) => {
    const values = same.map(({ value }) => value), sum = values.reduce((a, b) => a + b);
    return [key, { sum, count: values.length, min: values[0], max: values.at(-1) }];
  }));
}

/** Repeats a check of something that a server does in the background, until it passes. */
async function settled(check: () => Promise<void>): Promise<void> {
  let last: unknown;
  const passes = () => check().then(() => true, (reason) => void (last = reason));
  await eventually(passes, () => `${last}`, PATIENCE_MS, 200);
}

export class Shop implements AsyncDisposable {
  /** Whether the servers keep the open jobs before a snapshot, so that one can be published. */
  snapshotsOpenJobs = false;
  readonly #client: typeof Client;
  readonly #ursula: Client.Ursula;
  /** The number of acknowledged appends of each stream. */
  readonly #counts = new Map<string, number>();
  /** The number of sales in the last snapshot of each stream. */
  readonly #published = new Map<string, number>();
  /** The last sale of each stream that the worker has got. */
  readonly #handled = new Map<string, number>();
  readonly #losses: unknown[] = [];
  readonly #closing = new AbortController();
  #working: Promise<void> = Promise.resolve();

  constructor(client: typeof Client, urls: readonly string[]) {
    this.#client = client;
    this.#ursula = new client.Ursula([...urls], { retryMs: PATIENCE_MS });
  }

  /** Creates the streams and starts the worker. */
  async open(): Promise<void> {
    const cashier = this.#ursula.subscription("cashier");
    await cashier.create({ pattern: "orders/*", leaseMs: 10_000 });
    for (const [name, { fold }] of Object.entries(STREAMS)) {
      const stream = this.#ursula.stream(name);
      await stream.create();
      if (fold) await stream.fold.set("totals-by-key", fold);
    }
    this.#working = cashier.consume<Sale>(({ stream, message, attempt }) => {
      this.#handled.set(stream, message.value);
      const fails = attempt === 1 && message.value % FAILURE_EVERY === 0;
      if (fails) throw new this.#client.RetryLater(10);
      return message;
    }, {
      output: (name) => `receipts/${name}`,
      concurrency: 4,
      signal: this.#closing.signal,
      onError: (error) => {
        if (this.#client.hasCode(error, "events_lost")) this.#losses.push(error);
      },
    });
    this.#working.catch(() => {});
  }

  /** Appends before, during and after `act`. No append may fail. Returns the longest one's ms. */
  async during(act: () => Promise<unknown>): Promise<number> {
    const done = new AbortController();
    const selling = Object.entries(STREAMS).map((entry) => this.#sell(...entry, done.signal));
    const acting = this.#progress(done.signal).then(act).then(() => this.#progress(done.signal));
    const all = [...selling, acting].map((work) => work.finally(() => done.abort()));
    await Promise.allSettled(all);
    await Promise.all(all);
    return Math.max(...await Promise.all(selling));
  }

  /** Checks that a node has all that the appends give, once its jobs are done. */
  async verify(url: string): Promise<void> {
    const ursula = new this.#client.Ursula(url);
    await settled(async () => {
      assert.equal((await ursula.subscription("cashier").info())?.waiting, 0, `jobs at ${url}`);
      for (const [name, kind] of Object.entries(STREAMS)) await this.#compare(ursula, name, kind);
    }).catch((cause) => assert.fail(`${url}: ${cause.message}`));
    assert.deepEqual(this.#losses, []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#working;
  }

  async #sell(name: string, { hasSnapshots, delayMs }: Kind, done: AbortSignal): Promise<number> {
    let longestMs = 0;
    const stream = this.#ursula.stream<Sale, Sale[]>(name);
    for (let count = this.#counts.get(name) ?? 0; !done.aborted; await pause(PACE_MS)) {
      if (hasJobs(name) && count - (this.#handled.get(name) ?? 0) > OPEN_JOBS_MAX) continue;
      const sale = saleOf(count++), beganMs = performance.now();
      const { offset } = await (delayMs ? stream.append(sale, { delayMs }) : stream.append(sale));
      longestMs = Math.max(longestMs, performance.now() - beganMs);
      this.#counts.set(name, count);
      const isSafe = this.snapshotsOpenJobs || !hasJobs(name);
      if (!hasSnapshots || !isSafe || count % SNAPSHOT_EVERY !== 0) continue;
      await stream.publishSnapshot(salesOf(count), offset);
      this.#published.set(name, count);
    }
    return longestMs;
  }

  /** Resolves when each stream has got enough appends for a snapshot and a checkpoint. */
  async #progress(done: AbortSignal): Promise<void> {
    const before = new Map(this.#counts);
    const hasGrown = (name: string) =>
      (this.#counts.get(name) ?? 0) > (before.get(name) ?? 0) + 2 * SNAPSHOT_EVERY;
    const isDone = () => done.aborted || Object.keys(STREAMS).every(hasGrown);
    await eventually(isDone, "all streams take appends", PATIENCE_MS);
  }

  async #compare(ursula: Client.Ursula, name: string, { fold }: Kind): Promise<void> {
    const sales = salesOf(this.#counts.get(name) ?? 0);
    const same = (what: string, found: unknown, expected: unknown) => {
      try {
        assert.deepEqual(found, expected);
      } catch (error) {
        assert.fail(`${what} of ${name}: ${error}`);
      }
    };
    let snapshot: unknown;
    const reader = ursula.stream(name).open({
      live: false,
      onSnapshot: (state) => snapshot = state,
    });
    const messages = await Array.fromAsync(reader);
    const covered = sales.slice(0, sales.length - messages.length);
    same("messages", messages, sales.slice(covered.length));
    if (fold?.trim) same("checkpoint", snapshot, totalsOf(covered));
    else if (fold) same("deleted messages", covered, []);
    else {
      same("snapshot", snapshot ?? [], covered);
      same("last snapshot", covered.length, this.#published.get(name) ?? 0);
    }
    if (fold) same("state", (await ursula.stream(name).state()).state, totalsOf(sales));
    if (!hasJobs(name)) return;
    const receipts = ursula.stream(`receipts/${name}`).open({ live: false });
    same("results", await Array.fromAsync(receipts), sales);
  }
}
