import type { Worker } from "node:worker_threads";
import type { CertifiedKey, NetworkAddress } from "../io/mod.ts";
import { connectThreads, type LineEnd, type ShardSetup } from "../shard/mod.ts";
import type { Log, LogFields, LogLevel } from "./log.ts";

/** Messages to a worker. Only `server/worker.ts` knows the type of `extra`. */
export type ToWorker =
  | {
    readonly type: "start";
    readonly setup: ShardSetup;
    readonly lines: readonly (LineEnd | undefined)[];
    readonly extra: unknown;
  }
  | {
    readonly type: "listen";
    readonly hostname: string;
    readonly port: number;
    /** Undefined for plain HTTP. */
    readonly tls: CertifiedKey | undefined;
    /** This shard's share of the port's connections, relative to the other shards. */
    readonly weight: number;
  }
  | { readonly type: "listen_for_peers"; readonly address: NetworkAddress }
  | { readonly type: "renew"; readonly extra: unknown }
  | { readonly type: "hand_over" | "quiet" | "stop" };

/** Messages from a worker. */
export type FromWorker =
  /** The first message, which nobody has asked for. */
  | { readonly type: "loaded" }
  | { readonly type: "started" | "listening" | "renewed" | "handed_over" | "quiet" | "stopped" }
  | {
    readonly type: "failed";
    readonly reason: string;
    /** The name of the error, such as `DiskError`. Its class can't be sent. */
    readonly name?: string;
  }
  | {
    readonly type: "log";
    readonly level: LogLevel;
    readonly message: string;
    readonly fields?: LogFields;
  };

/** The workers that run all shards except the first one. If a worker dies, the node exits. */
export class ShardWorkers {
  readonly #workers: readonly Worker[];
  readonly #onFatal: (reason: Error) => void;
  readonly #log: Log;
  readonly #waiting = new Map<Worker, (message: FromWorker) => void>();
  /** By worker: a promise that resolves once it has replied to all messages sent so far. */
  readonly #asked = new Map<Worker, Promise<void>>();
  /** Why a worker no longer replies. */
  readonly #lost = new Map<Worker, Error>();
  #leaving = false;

  constructor(options: {
    spawn: () => Worker;
    size: number;
    onFatal: (reason: Error) => void;
    log: Log;
  }) {
    this.#onFatal = options.onFatal;
    this.#log = options.log;
    this.#workers = Array.from({ length: options.size }, options.spawn);
    this.#workers.forEach((worker, at) => this.#listenTo(worker, at + 1));
  }

  /**
   * Starts all shards except the first one. Each is connected to all others.
   *
   * @param setupOf returns the setup of a shard, by index from 1
   * @returns the first shard's connections, by index, once the others have started
   */
  async start(
    setupOf: (index: number) => ShardSetup,
    extra: unknown,
  ): Promise<(LineEnd | undefined)[]> {
    const setups = this.#workers.map((_, at) => setupOf(at + 1));
    const [own = [], ...others] = connectThreads(
      this.#workers.length + 1,
      setups[0]?.ownerCount ?? 0,
    );
    await Promise.all(this.#workers.map((worker, at) => {
      const [setup, lines] = [setups[at] as ShardSetup, others[at] ?? []];
      return this.#ask(worker, { type: "start", setup, lines, extra }, "started");
    }));
    return own;
  }

  /** Lets every worker listen on a port of the first shard. */
  async listen(
    { hostname, port, tls }: { hostname: string; port: number; tls?: CertifiedKey },
    weightOf: (shard: number) => number,
  ): Promise<void> {
    await Promise.all(
      this.#workers.map((worker, at) =>
        this.#ask(
          worker,
          { type: "listen", hostname, port, tls, weight: weightOf(at + 1) },
          "listening",
        )
      ),
    );
  }

  /** Lets every worker listen on the first shard's port for other nodes. */
  async listenForPeers(address: NetworkAddress): Promise<void> {
    const order = { type: "listen_for_peers", address } as const;
    await Promise.all(this.#workers.map((worker) => this.#ask(worker, order, "listening")));
  }

  /** Sends every worker a new version of its setup data (`extra`). */
  async renew(extra: unknown): Promise<void> {
    await Promise.all(
      this.#workers.map((worker) => this.#ask(worker, { type: "renew", extra }, "renewed")),
    );
  }

  /** Lets every worker hand its leaderships over to other nodes. */
  async handOver(): Promise<void> {
    await Promise.all(
      this.#workers.map((worker) => this.#ask(worker, { type: "hand_over" }, "handed_over")),
    );
  }

  /** Lets every worker end live reads, accept no new connections and finish its requests. */
  async quiet(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => this.#ask(worker, { type: "quiet" }, "quiet")));
  }

  /** Lets every worker make its data durable and stop. */
  async stop(): Promise<void> {
    this.#leaving = true;
    await Promise.all(
      this.#workers.map((worker) => this.#ask(worker, { type: "stop" }, "stopped")),
    );
    this.terminate();
  }

  /** Terminates all workers immediately. */
  terminate(): void {
    this.#leaving = true;
    for (const worker of this.#workers) void worker.terminate();
  }

  #listenTo(worker: Worker, shard: number): void {
    worker.on("message", (data: FromWorker) => {
      if (data.type === "loaded") return;
      if (data.type === "log") return this.#log(data.level, data.message, data.fields);
      if (data.type === "failed") return this.#lose(worker, data.reason, data.name);
      this.#waiting.get(worker)?.(data);
    });
    worker.on("error", ({ message }: Error) => {
      this.#lose(worker, `shard ${shard} failed: ${message}`);
    });
  }

  #lose(worker: Worker, reason: string, name = "Error"): void {
    const failure = Object.assign(new Error(reason), { name });
    this.#lost.set(worker, failure);
    this.#waiting.get(worker)?.({ type: "failed", reason, name });
    this.#waiting.delete(worker);
    if (!this.#leaving) this.#onFatal(failure);
  }

  /** Sends a message after the worker has replied to all earlier ones, and awaits its reply. */
  #ask(
    worker: Worker,
    message: ToWorker,
    wanted: FromWorker["type"],
  ): Promise<void> {
    const before = this.#asked.get(worker) ?? Promise.resolve();
    const asked = before.then(() => this.#askNow(worker, message, wanted));
    this.#asked.set(worker, asked.catch(() => {}));
    return asked;
  }

  #askNow(
    worker: Worker,
    message: ToWorker,
    wanted: FromWorker["type"],
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const lost = this.#lost.get(worker);
      if (lost !== undefined) return reject(lost);
      this.#waiting.set(worker, (response) => {
        this.#waiting.delete(worker);
        if (response.type === wanted) resolve();
        else {
          reject(
            this.#lost.get(worker) ??
              new Error(`invariant: expected ${wanted}, not ${response.type}`),
          );
        }
      });
      worker.postMessage(message);
    });
  }
}
