import type { Group } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { Allowance } from "../../io/shared_limit.ts";
import { unlessAborted } from "../../storage/cold/mod.ts";
import {
  finishedStreams,
  type FlushOptions,
  rangeNameOf,
  type StreamKey,
  streamsWorth,
  wholeObjectsOf,
} from "../../stream/mod.ts";
import { FLUSH_FROM, type HotBytes } from "../load/hot_bytes.ts";
import type { ColdJob } from "./jobs.ts";
import { createObject, LedGroup } from "./new_object.ts";
import { stagedBytes } from "./snapshot_room.ts";
import type { ColdParts } from "./tier.ts";

/** Hot data that has waited this long is flushed, even if there is little of it. */
const FLUSH_AGE_MS = 5 * 60_000;
/**
 * A flush that ends inside a larger append goes on with further objects. The rest of the append
 * would keep all of it in memory, without counting for that much.
 */
const LARGE_APPEND_BYTES = 2 << 20;
/** How often a requested flush checks whether the one in progress has ended. */
const FLUSH_POLL_MS = 10;

/** Under memory pressure: how often to look for streams that probably get no more appends. */
const FINISHED_CHECK_MS = 500;
const FINISHED_PART = 1 / 8;
/**
 * Streams share slabs, so a live stream's hot data keeps flushed data of finished streams in
 * memory. Live streams are flushed, too, once that could reach this fraction of the hot limit.
 */
const SLAB_WASTE_PART = 1 / 8;
/** This part of the limit always counts as left by StreamSnapshots, or flushes would be tiny. */
const LEFT_PART_MIN = 1 / 64;

/** A flush in progress. */
interface Flush {
  readonly group: Group;
  /** Set once leadership is confirmed. The flush is aborted if the replica loses it. */
  led: LedGroup | undefined;
  readonly aborting: AbortController;
  /** Resolves to the number of message bytes that were flushed. */
  ended: Promise<number>;
}

/** The result of a requested flush. */
export interface FlushedNow {
  /** Bytes of messages. */
  readonly bytes: number;
  /** `late`: the store or the log took too long. */
  readonly ended: "done" | "not_leader" | "stopped" | "late";
}

/**
 * Writes the oldest hot data of the groups led here to objects, while appends continue. If a stream
 * is deleted in the meantime, its part of the object stays unused.
 */
export class Flusher implements ColdJob {
  readonly #parts: ColdParts;
  readonly #flushes = new Map<number, Flush>();
  /** Counts `#flushes`. */
  readonly #slots: Allowance;
  /**
   * The last flush that was only due because of its age. These run one at a time: they often have
   * thousands of short streams each, and together they would hold up appends for a second.
   */
  #ageFlush: Flush | undefined;
  #hot: HotBytes | undefined;
  /** By group: the earliest time to look again for streams that probably get no more appends. */
  readonly #finishedMs = new Map<number, number>();
  /**
   * By group: an upper bound for the bytes that were flushed but can't be freed, because they share
   * a buffer (slab) with the hot data of streams that are still written to.
   */
  readonly #slabWasteBytes = new Map<number, number>();
  #stopped = false;

  constructor(parts: ColdParts) {
    this.#parts = parts;
    this.#slots = new Allowance(parts.tier.setup.flushesMax, parts.tier.setup.flushLimit);
  }

  poll(_nowMs: number, hot: HotBytes): void {
    this.#hot = hot;
    this.#begin();
  }

  /** Aborts uploads if this replica no longer leads. */
  tick(): void {
    for (const { group, led, aborting } of this.#flushes.values()) {
      if (!group.leads || led?.isLed === false) {
        aborting.abort(new Error("this node no longer leads the group"));
      }
    }
  }

  /**
   * Flushes the current hot data of one stream, with its small objects, even if it isn't due, and
   * nothing else of the group. Returns how much that was, and why it ended.
   */
  async flushNow(group: Group, key: StreamKey, limitMs: number): Promise<FlushedNow> {
    const { clock, tier: { setup } } = this.#parts;
    const untilMs = clock.monotonicMs() + limitMs;
    const stream = group.state.streams.peek(key), objects = stream ? wholeObjectsOf(stream) : [];
    const keys = new Set([key, ...objects.map(({ number }) => rangeNameOf(number).key)]);
    const options = {
      maxBytes: setup.flushMaxBytes,
      skips: (other: StreamKey) => !keys.has(other),
    };
    for (let bytes = 0;;) {
      while (this.#flushes.has(group.id) && !this.#stopped && clock.monotonicMs() < untilMs) {
        await pause(clock, FLUSH_POLL_MS);
      }
      if (!group.leads) return { bytes, ended: "not_leader" };
      if (this.#stopped) return { bytes, ended: "stopped" };
      const wanted = group.state.cold.planFlush(options).length;
      if (wanted === 0) return { bytes, ended: "done" };
      if (clock.monotonicMs() >= untilMs) return { bytes, ended: "late" };
      const flush = this.#start(group, options);
      const timer = clock.setTimer(
        untilMs - clock.monotonicMs(),
        () => flush.aborting.abort(new Error("the flush took too long")),
      );
      const flushed = await flush.ended;
      timer.cancel();
      bytes += flushed;
      // Nothing was flushed: the log is full, or this replica may have lost leadership. Pause
      // before the retry.
      if (flushed === 0) {
        await pause(clock, FLUSH_POLL_MS);
      }
      // The requested data was small enough for one object, so this flush has covered all of it.
      // Stop here, even if more has been appended since.
      if (wanted < setup.flushMaxBytes / 2 && flushed > 0) return { bytes, ended: "done" };
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    const flushes = [...this.#flushes.values()];
    for (const { aborting } of flushes) aborting.abort(new Error("the node is stopping"));
    await Promise.all(flushes.map(({ ended }) => ended));
  }

  /** Starts as many flushes as allowed, for the groups that need it most. */
  #begin(): void {
    const { tier: { setup }, groups } = this.#parts;
    if (this.#stopped || !this.#slots.allows(1)) return;
    const isShort = this.#isMemoryShort();
    const due: { readonly group: Group; readonly urgency: number }[] = [];
    for (const group of groups) {
      if (group.state.hotBytes === 0 || !group.leads) continue;
      if (this.#flushes.has(group.id)) continue;
      const urgency = isShort ? group.state.hotBytes : this.#urgency(group);
      if (isShort || urgency >= 1) due.push({ group, urgency });
    }
    due.sort((a, b) => b.urgency - a.urgency);
    for (const { group } of due) {
      if (!this.#slots.allows(1)) return;
      const isUrgent = isShort || group.state.hotBytes >= setup.flushMinHotBytes;
      if (isUrgent) this.#start(group);
      else if (!this.#flushes.values().some((flush) => flush === this.#ageFlush)) {
        this.#ageFlush = this.#start(group);
      }
    }
    const short = groups.filter(({ isMemoryShort }) => isMemoryShort)
      .sort((a, b) => b.state.cold.hot.size - a.state.cold.hot.size);
    for (const group of short) this.#flushFinished(group);
  }

  /**
   * Flushes streams that probably get no more appends earlier than usual, because a stream can't be
   * parked (moved from memory to disk) while it has hot data.
   */
  #flushFinished(group: Group): void {
    const { tier: { setup }, clock, groups } = this.#parts, { id, state, nowMs } = group;
    if (!group.leads || this.#flushes.has(id) || !this.#slots.allows(1)) return;
    const { hot } = state.cold, least = streamsWorth(state, FINISHED_PART);
    if (hot.size < least || clock.monotonicMs() < (this.#finishedMs.get(id) ?? 0)) return;
    const keys = finishedStreams(hot.items(), nowMs);
    if (keys.size < least) {
      return void this.#finishedMs.set(id, clock.monotonicMs() + FINISHED_CHECK_MS);
    }
    const passed = (this.#slabWasteBytes.get(id) ?? 0) + state.hotFootprint;
    const isPartial = passed <= SLAB_WASTE_PART * (this.#hot?.evenBytes ?? 0) / groups.length;
    this.#slabWasteBytes.set(id, isPartial ? passed : 0);
    this.#start(group, {
      maxBytes: setup.flushMaxBytes,
      skips: (key) => isPartial && !keys.has(key),
    });
  }

  /**
   * Returns a score that grows with bytes and age, so that no group starves. 1 or more is due.
   */
  #urgency({ state, nowMs }: Group): number {
    const bytes = state.hotBytes / Math.max(1, this.#parts.tier.setup.flushMinHotBytes);
    const { oldestHotMs } = state.cold;
    return oldestHotMs === undefined
      ? bytes
      : Math.max(bytes, (nowMs - oldestHotMs) / FLUSH_AGE_MS);
  }

  /**
   * Whether hot data is near its limit, of which StreamSnapshots take their full lengths. Bytes that
   * are already flushed, and only stay in memory until their object is stored here ("pinned"), don't
   * count.
   */
  #isMemoryShort(): boolean {
    if (this.#hot === undefined) return false;
    const { bytesMax, evenBytes, unappliedBytes } = this.#hot;
    let bytes = unappliedBytes, leftBytes = bytesMax;
    for (const { state } of this.#parts.groups) {
      bytes += state.hotFootprint - state.cold.pinnedBytes;
      if (state.cold.pinnedBytes > 0) leftBytes -= stagedBytes(state).announced;
    }
    // What an owner may borrow doesn't delay its flushes, or all of them together would flush late.
    return bytes > Math.min(Math.max(leftBytes, bytesMax * LEFT_PART_MIN), evenBytes) * FLUSH_FROM;
  }

  #start(group: Group, options?: FlushOptions): Flush {
    const flush: Flush = {
      group,
      led: undefined,
      aborting: new AbortController(),
      ended: Promise.resolve(0),
    };
    this.#flushes.set(group.id, flush);
    this.#slots.add(1);
    const span = this.#parts.tracer?.begin("flush", { "ursula.group": group.id });
    flush.ended = this.#run(flush, options).catch((reason) => {
      if (!flush.aborting.signal.aborted) {
        this.#parts.log(`cannot flush group ${group.id} to cold storage: ${reason}`, "warn");
      }
      return 0;
    }).then((bytes) => {
      this.#flushes.delete(group.id);
      this.#slots.add(-1);
      span?.end({ "ursula.bytes": bytes });
      // Wait for the next poll if nothing was flushed, to avoid an endless loop. Also wait if an
      // age-triggered flush left old data behind, so that it doesn't keep the thread busy.
      const hasMore = flush === this.#ageFlush && this.#urgency(group) >= 1;
      if (bytes > 0 && !hasMore) this.#begin();
      return bytes;
    });
    return flush;
  }

  /** Returns how many bytes of messages were flushed. */
  async #run(flush: Flush, options?: FlushOptions): Promise<number> {
    const { group, aborting: { signal } } = flush;
    const { tier, counters } = this.#parts;
    // A new leader may not have applied the previous leader's last flushes yet. `lead()` waits
    // until it has.
    const failure = await unlessAborted(Promise.resolve(group.lead()), signal);
    if (failure !== undefined) return 0;
    const led = flush.led = new LedGroup(group, this.#parts, signal);
    const maxBytes = tier.setup.flushMaxBytes;
    const plan = group.state.cold.planFlush(options ?? { maxBytes });
    if (plan.ranges.length === 0) return 0;
    const rest = plan.restOfAppend(LARGE_APPEND_BYTES);
    const result = await createObject(this.#parts, led, {
      length: plan.length,
      bytesSource: "replicas",
      bytes: () => plan.bytes(),
      command: (object) => ({ type: "flush", object, ranges: plan.ranges }),
    }, signal);
    if ("refused" in result) throw new Error(`the flush was refused: ${result.refused}`);
    if (!("ok" in result) || result.ok !== "stored") return 0;
    counters.flushes++;
    counters.flushedBytes += result.bytes;
    return result.bytes + (rest ? await this.#run(flush, { ...rest, maxBytes }) : 0);
  }
}
