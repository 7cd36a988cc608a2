/** Warms a server up at full speed, and measures it on slow cores. @module */

import { setTimeout } from "node:timers/promises";
import { CONTENT_TYPE } from "../load/requests.ts";
import { Window } from "../load/window.ts";
import { createStreams, forEach } from "../peers/nodes.ts";
import { type Figures, OTHERS } from "../samples.ts";
import type { Entrant } from "./choices.ts";
import type { Clock } from "./clock.ts";
import { figuresOf } from "./figures.ts";
import type { LoadGenerator } from "./generator.ts";
import {
  HISTORY,
  HISTORY_PREFIX,
  type Load,
  type LoadPlan,
  STREAMS,
  type Target,
} from "./loads.ts";
import type { Server } from "./servers.ts";
import { threadsOf } from "./shapes.ts";
import { readThreads, shardThreads, type Thread, usedSince } from "./threads.ts";

/** The clock's slowdown in a warm-up. At full speed, cold code would cause elections. */
const WARM_SLOWDOWN = 3;
/** A warm-up fails if it takes longer than a minute and this much for each request. */
const WARM_MS_A_REQUEST = 2;
const LOOK_MS = 100;
/** How long a load runs before it is measured. Thousands of readers take longer to connect. */
const LEAD_IN_MS = 1_500, SSE_LEAD_IN_MS = 6_000;
/** How long a server gets for the requests that were in flight when a load ended. */
const WARM_DRAIN_MS = 500, DRAIN_MS = 300;

/** A server whose clock and cores can be slowed down. */
export class EmulatedServer {
  readonly #entrant: Entrant;
  readonly #server: Server;
  readonly #clock: Clock;
  readonly #generator: LoadGenerator;
  readonly #slowdown: number;
  #targets: readonly Target[] = [];
  /** For each node, the threads that run its shards. Undefined until the first warm-up. */
  #shardIds: number[][] | undefined;

  constructor(entrant: Entrant, server: Server, clock: Clock, generator: LoadGenerator) {
    this.#entrant = entrant;
    this.#server = server;
    this.#clock = clock;
    this.#generator = generator;
    this.#slowdown = entrant.slowdown;
  }

  /**
   * Runs the code of each of the server's loads until it is compiled, and lets the leaders settle.
   *
   * @param requests how many each thread needs for the first load
   * @throws {Error} if a warm-up can't be completed
   */
  async warmUp(requests: number): Promise<void> {
    const { loads, kind, shape } = this.#entrant;
    this.#targets = await this.#server.settle();
    if (loads.includes("read")) await this.#writeHistories();
    // These two run no code that `append` doesn't.
    const isCovered = (load: Load) => loads.includes("append") && ["leader", "hot"].includes(load);
    for (const [at, load] of loads.filter((load) => !isCovered(load)).entries()) {
      // Rust is compiled already, and later loads share much of their code with the first.
      const part = kind === "rust" ? 1 / 10 : at > 0 ? 1 / 2 : 1;
      await this.#warmUpWith(load, part * requests * threadsOf(shape));
    }
  }

  /**
   * Measures one round.
   *
   * @param ownPids the benchmark's servers and spinners, whose CPU time is no disturbance
   * @throws {Error} if any request fails
   */
  async measure(load: Load, seconds: number, ownPids: readonly number[]): Promise<Figures> {
    await this.#clock.slowEverything(this.#slowdown);
    try {
      return await this.#generator.during(this.#planOf(load), async () => {
        await setTimeout(load === "sse" ? SSE_LEAD_IN_MS : LEAD_IN_MS);
        return this.#observe(load, seconds, ownPids);
      });
    } finally {
      await this.#clock.slowClock(this.#slowdown);
      await setTimeout(DRAIN_MS);
    }
  }

  /** Nearly stops the clock, so that ticks and heartbeats don't disturb another server's turn. */
  rest(): Promise<void> {
    return this.#clock.slowClock(2 * this.#slowdown);
  }

  async #warmUpWith(load: Load, count: number): Promise<void> {
    await this.#clock.slowClock(WARM_SLOWDOWN);
    const before = this.#threads();
    const deadline = performance.now() + 60_000 + count * WARM_MS_A_REQUEST;
    await this.#generator.during(this.#planOf(load), async () => {
      while (true) {
        const { done, delivered, firstFailure = "none" } = await this.#generator.report();
        if (done + delivered >= count) return;
        if (performance.now() > deadline) {
          const progress = `${Math.round(done + delivered)} of ${count}`;
          throw new Error(`the warm-up only got to ${progress} (first failure: ${firstFailure})`);
        }
        await setTimeout(LOOK_MS);
      }
    });
    this.#shardIds ??= this.#threads().map((after, at) => {
      const used = usedSince(before[at] ?? [], after);
      return shardThreads(used, this.#server.shards, this.#entrant.kind === "rust");
    });
    await setTimeout(WARM_DRAIN_MS);
    await this.#clock.slowClock(1);
    this.#targets = await this.#server.settle();
  }

  async #observe(load: Load, seconds: number, ownPids: readonly number[]): Promise<Figures> {
    const look = async () => ({
      ...await this.#generator.report(),
      ...this.#clock.calls(),
      threads: this.#threads(),
    });
    const window = new Window([...ownPids, this.#generator.pid]);
    const first = await look();
    await setTimeout(1_000 * seconds);
    const last = await look();
    const { othersShare } = window.end();

    if (last.failed > 0) throw new Error(`${last.failed} failed, the first: ${last.firstFailure}`);
    const count = load === "sse" ? last.delivered - first.delivered : last.done - first.done;
    if (count === 0) throw new Error("nothing was completed");
    const realMs = last.atMs - first.atMs;
    const figures = figuresOf({
      realMs,
      slowdown: this.#slowdown,
      shards: this.#server.shards,
      count,
      syncs: last.syncs - first.syncs,
      polls: last.polls - first.polls,
      nodes: last.threads.map((after, at) => ({
        threads: usedSince(first.threads[at] ?? [], after),
        shardIds: this.#shardIds?.[at] ?? [],
      })),
    });
    const loadShare = (last.busyMs - first.busyMs) / realMs;
    return { "load share": loadShare, [OTHERS]: othersShare, ...figures };
  }

  #planOf(load: Load): LoadPlan {
    const { shards, prefix } = this.#server;
    const toLeaders = load === "leader" || this.#entrant.kind === "rust";
    return { load, targets: this.#targets, shards, prefix, toLeaders };
  }

  #threads(): Thread[][] {
    return this.#server.nodes.map(({ pid }) => readThreads(pid));
  }

  async #writeHistories(): Promise<void> {
    const prefix = this.#server.prefix + HISTORY_PREFIX;
    await createStreams({ ...this.#server, prefix }, STREAMS);
    await forEach(STREAMS, async (n) => {
      const response = await fetch(`http://127.0.0.1:${this.#server.port}${prefix}s${n}`, {
        method: "POST",
        headers: { "content-type": CONTENT_TYPE },
        body: HISTORY,
      });
      const text = await response.text();
      if (!response.ok) throw new Error(`an append was answered ${response.status} ${text}`);
    });
  }
}
