/**
 * A simulated object store that all nodes of a cluster share, like S3. It keeps running when nodes
 * fail, and receives requests even if their sender has died.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import {
  type ByteParts,
  ColdError,
  type ColdStore,
  type ObjectStat,
} from "../../storage/cold/mod.ts";
import { checkedKey, checkedPrefix } from "../../storage/cold/keys.ts";
import { S3Requests } from "../../storage/cold/s3_requests.ts";
import { exactly, foldersOf } from "../../storage/cold/store.ts";
import type { SlowLink } from "../cold/slow_link.ts";
import { ObjectSum } from "./check/cold_objects.ts";
import type { ColdPlan } from "./plan.ts";
import type { SimRandom } from "./random.ts";

/** Maximum duration of a slow request. A real client waits for 30 s. */
const SLOW_MS_MAX = 4_000;
const TIMEOUT_MS = 30_000;
const REPEAT_MS_MAX = 10_000;
/** Keys per page of a listing. There are few, so that a lot happens between two pages. */
const PAGE_KEYS_MAX = 4;
/** Maximum length of a period with short listings, and the most keys that they have. */
const CUT_MS_MAX = 3_000;
const CUT_KEYS_MAX = 12;

/** The name of the bucket that a plan with a shared store uses. */
export const BUCKET_NAME = "simulated";

/** Callbacks for changes of objects. */
export interface ColdLook {
  /** An object is stored completely and durably. `sum` is equal for the same bytes. */
  put(key: string, sum: string): void;
  deleted(key: string): void;
}

/** What stores do even while they seem healthy. */
export interface BucketNoise {
  /** Probability that a request gets `503 SlowDown`. */
  readonly throttles: number;
  /** Probability that a request is slow, and also that its response is. */
  readonly drags: number;
  /** Probability that a listing begins a period in which all silently end after a few keys. */
  readonly cuts?: number;
}

/** The noise of ordinary seeds. */
export const USUAL_NOISE: BucketNoise = { throttles: 0.05, drags: 0.005, cuts: 0.01 };

/** The current problems of a {@linkcode SimBucket}. */
export interface BucketFaults {
  /** Whether all requests fail because the store is unavailable. */
  isDown: boolean;
  isFull: boolean;
  /** Probabilities that a request fails before it takes effect, fails afterwards, or is slow. */
  fails: number;
  failsLate: number;
  drags: number;
  /** After how many keys and folders a listing ends, without an error. */
  listedMax: number;
  /** Nodes that can't reach the store. */
  readonly cutOff: Set<number>;
  /** Nodes whose requests get no response until they time out. */
  readonly silent: Set<number>;
  /** Nodes that may only read. */
  readonly readOnly: Set<number>;
  /** The links of nodes whose uploads have little bandwidth. */
  readonly slowLinks: Map<number, SlowLink>;
}

/** Options of a {@linkcode SimBucket}. */
export interface SimBucketOptions {
  readonly clock: Clock;
  readonly random: SimRandom;
  /** Maximum time for a request, and also for its response, without problems. */
  readonly latencyMsMax: number;
  /** If set, clients retry as they do with S3. Otherwise, each fault reaches the caller at once. */
  readonly noise?: BucketNoise | undefined;
  readonly look?: ColdLook;
  /** The bucket and the root, as a URL. */
  readonly name?: string;
}

/** Returns the shared store of all nodes, or undefined if there is none. */
export function sharedBucket(
  plan: ColdPlan | undefined,
  options: Omit<SimBucketOptions, "latencyMsMax">,
): SimBucket | undefined {
  if (plan?.kind !== "shared") return undefined;
  return new SimBucket({ ...options, latencyMsMax: plan.latencyMsMax });
}

/** Further places for objects, such as the target of a move. Each has its own objects and faults. */
export class SimBuckets {
  readonly #options: SimBucketOptions;
  readonly #places = new Map<string, SimBucket>();

  constructor(options: SimBucketOptions) {
    this.#options = options;
  }

  /** Returns the place with a name like `s3://bucket` or `s3://bucket/root`. It begins empty. */
  at(name: string): SimBucket {
    const place = this.#places.get(name) ?? new SimBucket({ ...this.#options, name });
    this.#places.set(name, place);
    return place;
  }
}

/** The objects and current problems of the store. */
export class SimBucket {
  readonly options: SimBucketOptions;
  readonly name: string;
  readonly faults: BucketFaults = {
    isDown: false,
    isFull: false,
    fails: 0,
    failsLate: 0,
    drags: 0,
    listedMax: Infinity,
    cutOff: new Set(),
    silent: new Set(),
    readOnly: new Set(),
    slowLinks: new Map(),
  };
  /** Unlike faults, this outlasts {@linkcode SimBucket.heal}. */
  noise: BucketNoise | undefined;
  /** Number of received requests. */
  requests = 0;
  /** Number of uploads that `readOnly` has denied. */
  denied = 0;
  /** The latest period with short listings that the noise has caused. */
  #cut = { untilMs: -Infinity, listedMax: Infinity };
  readonly #objects = new Map<
    string,
    { readonly bytes: Uint8Array; readonly modifiedMs: number }
  >();

  constructor(options: SimBucketOptions) {
    this.options = options;
    this.noise = options.noise;
    this.name = options.name ?? `s3://${BUCKET_NAME}`;
  }

  /** Returns all keys in order. */
  keys(): string[] {
    return [...this.#objects.keys()].sort();
  }

  /** Returns the bytes of an object. */
  content(key: string): Uint8Array | undefined {
    return this.#objects.get(key)?.bytes;
  }

  /** Returns the result of a HEAD request. */
  stat(key: string): ObjectStat | undefined {
    const object = this.#objects.get(key);
    return object && { size: object.bytes.length, modifiedMs: object.modifiedMs };
  }

  /** Returns the store for one process of a node. */
  open(node: number, process: Clock): ColdStore {
    return new SimBucketStore(this, node, process);
  }

  heal(): void {
    const { faults } = this;
    faults.isDown = faults.isFull = false;
    faults.fails = faults.failsLate = faults.drags = 0;
    faults.listedMax = Infinity;
    for (const nodes of [faults.cutOff, faults.silent, faults.readOnly]) nodes.clear();
    faults.slowLinks.clear();
  }

  /** Returns after how many entries a new listing ends. Only for {@linkcode SimBucketStore}. */
  listedMax(): number {
    const { clock, random } = this.options, nowMs = clock.monotonicMs(), cuts = this.noise?.cuts;
    if (!cuts) return this.faults.listedMax;
    if (nowMs >= this.#cut.untilMs && random.chance(cuts)) {
      const untilMs = nowMs + random.next() * CUT_MS_MAX;
      this.#cut = { untilMs, listedMax: 1 + random.below(CUT_KEYS_MAX) };
    }
    const listedMax = nowMs < this.#cut.untilMs ? this.#cut.listedMax : Infinity;
    return Math.min(listedMax, this.faults.listedMax);
  }

  /** Stores an object. Only for {@linkcode SimBucketStore}. */
  put(key: string, bytes: Uint8Array): void {
    if (this.faults.isFull) throw new ColdError("full", this.name, key, "no room");
    const sum = new ObjectSum();
    sum.add(bytes);
    // S3 has a resolution of one second.
    const modifiedMs = Math.floor(this.options.clock.wallMs() / 1_000) * 1_000;
    this.#objects.set(key, { bytes, modifiedMs });
    this.options.look?.put(key, `${sum}`);
  }

  /** Deletes an object. Only for {@linkcode SimBucketStore}. */
  delete(key: string): void {
    if (this.#objects.has(key)) this.options.look?.deleted(key);
    this.#objects.delete(key);
  }

  /** Calls `work` when the request arrives, and resolves when the process receives the response. */
  request<T>(
    { node, process, key }: { node: number; process: Clock; key: string },
    signal: AbortSignal | undefined,
    work: () => T,
  ): Promise<T> {
    const { clock, random } = this.options;
    const [there, back] = [this.#wayMs(), this.#wayMs()];
    const fate = random.next();
    return new Promise((resolve, reject) => {
      const abort = () => reject(signal?.reason);
      if (signal?.aborted) return abort();
      signal?.addEventListener("abort", abort, { once: true });
      const isLost = this.faults.silent.has(node);
      clock.setTimer(isLost ? TIMEOUT_MS : there, () => {
        const answer = isLost
          ? { error: new ColdError("unavailable", this.name, key, "no response") }
          : this.#arrive(node, key, fate, work);
        process.setTimer(back, () => {
          signal?.removeEventListener("abort", abort);
          if ("error" in answer) reject(answer.error);
          else resolve(answer.value);
        });
      });
    });
  }

  #arrive<T>(
    node: number,
    key: string,
    fate: number,
    work: () => T,
  ): { readonly value: T } | { readonly error: unknown } {
    const { isDown, fails, failsLate, cutOff } = this.faults;
    const failed = (detail: string) => ({
      error: new ColdError("unavailable", this.name, key, detail),
    });
    this.requests++;
    if (isDown || cutOff.has(node)) return failed("nobody answers");
    if (1 - fate < (this.noise?.throttles ?? 0)) return failed("SlowDown");
    if (fate < fails) return failed("it is not in the mood");
    try {
      const value = work();
      return fate < fails + failsLate ? failed("the answer was lost") : { value };
    } catch (error) {
      return { error };
    }
  }

  #wayMs(): number {
    const { random, latencyMsMax } = this.options;
    const drags = random.chance(Math.max(this.faults.drags, this.noise?.drags ?? 0));
    return random.next() * (drags ? SLOW_MS_MAX : latencyMsMax);
  }
}

/** A {@linkcode SimBucket} for one process. */
class SimBucketStore implements ColdStore {
  readonly bucket: SimBucket;
  readonly node: number;
  readonly process: Clock;
  readonly isShared = true;
  readonly #requests: S3Requests | undefined;

  constructor(bucket: SimBucket, node: number, process: Clock) {
    this.bucket = bucket;
    this.node = node;
    this.process = process;
    this.#requests = bucket.options.noise && new S3Requests({
      name: bucket.name,
      clock: process,
      random: bucket.options.random,
      requestMsMax: TIMEOUT_MS,
      repeatMsMax: REPEAT_MS_MAX,
      renew: () => Promise.resolve(false),
    });
  }

  get name(): string {
    return this.bucket.name;
  }

  async put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    checkedKey(key);
    const bytes = new Uint8Array(size);
    let filled = 0;
    for await (const part of exactly(size, parts, signal)) {
      bytes.set(part, filled);
      filled += part.length;
    }
    await this.#request(key, signal, () => {
      if (this.bucket.faults.readOnly.has(this.node)) {
        this.bucket.denied++;
        throw new ColdError("denied", this.name, key, "access denied");
      }
      this.bucket.put(key, bytes);
    }, size);
  }

  async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    checkedKey(key);
    return await this.#request(key, signal, () => {
      const object = this.bucket.content(key);
      if (object === undefined) throw new ColdError("not_found", this.name, key, "no such object");
      if (start + length > object.length) {
        const offset = object.length;
        throw new ColdError("corrupt", this.name, key, "it ends here", { offset });
      }
      return object.slice(start, start + length);
    });
  }

  async stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    checkedKey(key);
    return await this.#request(key, signal, () => this.bucket.stat(key));
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    checkedKey(key);
    await this.#request(key, signal, () => this.bucket.delete(key));
  }

  list(prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
    return this.#entries(prefix, signal, (key) => key);
  }

  async *listShallow(prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
    const entryOf = (key: string) => key.slice(0, key.indexOf("/", prefix.length) + 1 || undefined);
    for await (const entry of this.#entries(prefix, signal, entryOf)) {
      if (!entry.endsWith("/")) yield entry;
    }
  }

  /** @param entryOf returns what a listing has for a key: the key itself, or its folder */
  async *#entries(
    prefix: string,
    signal: AbortSignal | undefined,
    entryOf: (key: string) => string,
  ): AsyncGenerator<string> {
    checkedPrefix(prefix);
    let left = this.bucket.listedMax();
    for (let after = "";;) {
      const page = await this.#request(prefix, signal, () => {
        const entries = this.bucket.keys().filter((key) => key.startsWith(prefix)).map(entryOf);
        const behind = [...new Set(entries)].filter((entry) => entry > after);
        return behind.slice(0, Math.min(left, PAGE_KEYS_MAX));
      });
      left -= page.length;
      yield* page;
      const last = page.at(-1);
      if (last === undefined || page.length < PAGE_KEYS_MAX) return;
      after = last;
    }
  }

  async *folders(signal?: AbortSignal): AsyncGenerator<string> {
    yield* await this.#request("", signal, () => foldersOf(this.bucket.keys()));
  }

  close(): void {}

  #request<T>(
    key: string,
    signal: AbortSignal | undefined,
    work: () => T,
    uploadBytes = 0,
  ): Promise<T> {
    const { bucket, node, process } = this;
    const attempt = (signal?: AbortSignal) => {
      const send = () => bucket.request({ node, process, key }, signal, work);
      const note = () => signal && this.#requests?.timeoutOf(signal)?.noteUpload();
      return bucket.faults.slowLinks.get(node)?.carry(uploadBytes, signal, note).then(send) ??
        send();
    };
    return this.#requests?.ask(key, { signal }, attempt) ?? attempt(signal);
  }
}
