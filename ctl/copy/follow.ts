import { inParallel } from "../../client/parallel.ts";
import { CallError } from "../client.ts";
import { messageOf } from "../errors.ts";
import { duration, plural, type Screen } from "../output.ts";
import { pause } from "../time.ts";
import { type CopyJob, OutOfReach, STREAMS_AT_A_TIME } from "./job.ts";
import { streamsIn } from "./listing.ts";
import { isOutage } from "./remote.ts";
import type { Outcome } from "./report.ts";
import { Hopeless, type Listed } from "./source.ts";
import type { Rules } from "./stream_copy.ts";

const PAUSE_MS = 500;
/** Lists don't show all changes of settings, so each round also looks at a few other streams. */
const REVISITS = 8;
/** The version of a stream that only the target has. */
const NOT_IN_SOURCE = "";

/** How far a copy is behind its source. */
export interface Lag {
  /** The target has all that the source had this long ago; undefined before the first complete round. */
  readonly behind_ms: number | undefined;
  /** Streams whose changes are being copied. */
  readonly pending: number;
  /** Streams that can't be copied, which `behind_ms` says nothing about. */
  readonly stuck: number;
}

/** Keeps a copy up to date, in rounds that compare the lists of both sides with the last ones. */
export class Follower {
  readonly #job: CopyJob;
  readonly #screen: Screen;
  /** By name in the source: the version that was dealt with, the longest ago first. */
  readonly #versions = new Map<string, string>();
  /** By name in the source: what was last printed about it. */
  readonly #problems = new Map<string, { readonly text: string; readonly isStuck: boolean }>();
  #pending = 0;
  /** When the last complete round began. */
  #completeMs: number | undefined;

  constructor(job: CopyJob, screen: Screen) {
    this.#job = job;
    this.#screen = screen;
  }

  get lag(): Lag {
    const since = this.#completeMs;
    return {
      behind_ms: since === undefined ? undefined : Math.round(performance.now() - since),
      pending: this.#pending,
      stuck: [...this.#problems.values()].filter(({ isStuck }) => isStuck).length,
    };
  }

  /** The lag in words. */
  get status(): string {
    const { behind_ms, pending, stuck } = this.lag;
    return [
      behind_ms === undefined ? "catching up" : `${duration(behind_ms)} behind`,
      ...pending > 0 ? [`${plural(pending, "stream")} to go`] : [],
      ...stuck > 0 ? [`${plural(stuck, "stream")} stuck`] : [],
    ].join(", ");
  }

  /** Follows until `isOver()`, and then for a last round. Once it has caught up, it outlasts any error. */
  async run(rules: Rules, isOver: () => boolean): Promise<void> {
    let trouble: string | undefined;
    for (;; await pause(isOver() ? 0 : PAUSE_MS)) {
      const isLast = isOver(), isFirst = this.#completeMs === undefined;
      try {
        // Later, the target's streams may be in use, because somebody has switched to it.
        await this.#round({ ...rules, overwrites: rules.overwrites && isFirst });
        if (isLast) return;
        if (isFirst) await this.#screen.line("caught up; following until you press Ctrl-C");
        else if (trouble !== undefined) await this.#screen.note("following again");
        trouble = undefined;
      } catch (error) {
        const isOfServer = error instanceof CallError || error instanceof Hopeless;
        if (isLast || !isOfServer || isFirst && !(error instanceof OutOfReach || isOutage(error))) {
          throw error;
        }
        if (trouble === undefined) await this.#screen.note(`waiting: ${messageOf(error)}`);
        this.#job.options.report.trouble = trouble = messageOf(error);
      }
    }
  }

  async #round(rules: Rules): Promise<void> {
    const job = this.#job, { source } = job.options;
    const beganMs = performance.now();
    const versions = this.#versions;
    for (const name of versions.keys().take(REVISITS).toArray()) versions.delete(name);
    await job.prepareBuckets();
    let copies: Set<string> | undefined;
    const listed = new Set<string>();
    let hasList = true;
    for await (const batch of source.batches()) {
      for (const { name } of batch) listed.add(name);
      hasList &&= batch.every(({ version }) => version !== undefined);
      if (hasList) copies ??= await this.#copies();
      // A copy can be missing because its own TTL has ended.
      const changed = batch.filter(({ name, version }) =>
        version === undefined || version !== versions.get(name) || !copies?.has(name)
      );
      await this.#visit(changed, (stream) => job.copy(stream, rules));
    }
    copies ??= hasList ? await this.#copies() : new Set();
    const suspects = [...copies].filter((name) =>
      !listed.has(name) && versions.get(name) !== NOT_IN_SOURCE
    )
      .map((name) => ({ name, version: NOT_IN_SOURCE }));
    await this.#visit(suspects, ({ name }) => job.deleteIfGone(name));
    for (const known of [versions, this.#problems]) {
      for (const name of known.keys()) {
        if (!listed.has(name) && !copies.has(name)) known.delete(name);
      }
    }
    this.#completeMs = beganMs;
  }

  /** The streams that the target has, by the names that they would have in the source. */
  async #copies(): Promise<Set<string>> {
    const { target, renaming } = this.#job.options;
    const names = new Set<string>();
    for await (const page of streamsIn(target.remote, renaming.to)) {
      for (const { name } of page) names.add(renaming.sourceOf(name));
    }
    return names;
  }

  async #visit(
    streams: readonly Listed[],
    act: (stream: Listed) => Promise<Outcome>,
  ): Promise<void> {
    this.#pending = streams.length;
    await inParallel(streams, STREAMS_AT_A_TIME, async (stream) => {
      const { name, version } = stream;
      const { is, why, remark } = await act(stream);
      this.#pending--;
      this.#versions.delete(name);
      if (is !== "failed" && version !== undefined) this.#versions.set(name, version);
      const text = why ?? remark;
      const isNews = text !== this.#problems.get(name)?.text;
      if (text === undefined) return void this.#problems.delete(name);
      this.#problems.set(name, { text, isStuck: why !== undefined });
      if (isNews) await this.#screen.note(`/${this.#job.options.renaming.targetOf(name)}: ${text}`);
    });
  }
}
