/**
 * Retries idempotent appends after a failover, because the protocol's official clients don't.
 *
 * - Once an attempt had an unknown outcome, the result is a success or `outcome_unknown`. After a
 *   refusal, the client would reuse the sequence number, and lose its next message as a duplicate.
 *   The exception is a producer that was provably fenced all along, which needs its 403 to claim.
 * - A retry only goes to the incarnation of the first attempt. A recreated stream has no record of
 *   the producer, and would store the append again.
 * - Pipelined appends keep their order. After a failure, the pipeline stalls until nothing is in
 *   flight, and then sends all its unfinished appends again.
 *
 * @module
 */

import { type CommandResult, isUnknown, type Unavailable, UNKNOWN } from "../../group/mod.ts";
import { type Backoff, backoffMs, type Clock, pause } from "../../io/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import type { AppendStream, Command, StreamKey } from "../../stream/mod.ts";
import { RETRY_PAUSE_MS } from "./retry.ts";

/**
 * An attempt that fails later than this after the append's arrival is the last. The window covers the
 * slowest failover, that of a leader whose disk hangs.
 */
export const RETRY_WINDOW_MS = 12_000;
/**
 * How long an append waits for the first append of its epoch. Another shard or node may have sent
 * that to a frozen leader, which takes 2 s to detect. Clients recover from other sequence gaps,
 * but not from this one.
 */
const EPOCH_START_MS = 2_500;
const BACKOFF: Backoff = { minMs: RETRY_PAUSE_MS, maxMs: 500 };

/** An append command with an extra hint for retries, which is never sent to other nodes. */
export interface RoutedAppend extends AppendStream {
  /** Whether storing the body twice is harmless, as for a Yjs update. */
  readonly allowsDuplicates?: boolean;
}

/** Options of {@linkcode AppendRetries}. */
export interface AppendRetriesOptions {
  readonly clock: Clock;
  /** Makes one attempt, wherever the group's leader is. */
  readonly propose: GroupAccess["propose"];
  /** Asks the group's leader, and waits for an election. */
  readonly ask: GroupAccess["ask"];
  /** Whether no peer is connected. Clients should then fail over instead of waiting for retries. */
  readonly isIsolated: () => boolean;
}

/** An append whose client waits for the result. */
interface Pending {
  readonly command: RoutedAppend;
  readonly done: (result: CommandResult) => void;
  readonly arrivedMs: number;
  /** What the client gets unless a retry succeeds; undefined until an attempt fails. */
  failure?: CommandResult | undefined;
  /**
   * After an attempt with an unknown outcome: the incarnation of the stream that may have stored
   * it. Retries are only for this incarnation. Undefined until the leader has reported it.
   */
  pinned?: string | undefined;
}

/** The unfinished appends of one producer and epoch to one stream. */
interface Pipeline {
  readonly id: string;
  readonly group: number;
  readonly key: StreamKey;
  readonly producerId: string | undefined;
  /** In order of arrival. */
  readonly appends: Set<Pending>;
  inFlight: number;
  /** Whether an append waits for a retry. New ones queue up behind it. */
  isStalled: boolean;
  /** Rounds of retries since the last success. */
  rounds: number;
  /** The highest sequence number that has succeeded; -1 if none has. */
  storedSeq: number;
}

/** Proposes commands, and retries the idempotent appends among them. */
export class AppendRetries {
  readonly #options: AppendRetriesOptions;
  readonly #pipelines = new Map<string, Pipeline>();
  readonly #closing = new AbortController();

  constructor(options: AppendRetriesOptions) {
    this.#options = options;
  }

  /** Proposes a command to its group. Calls `done` once. */
  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    const { clock, propose } = this.#options;
    if (command.type !== "append" || !isIdempotent(command)) return propose(group, command, done);
    const pipeline = this.#pipelineOf(group, command);
    const append: Pending = { command, done, arrivedMs: clock.monotonicMs() };
    pipeline.appends.add(append);
    if (!pipeline.isStalled) this.#send(pipeline, append);
  }

  /** Stops retrying. */
  close(): void {
    this.#closing.abort();
    for (const pipeline of this.#pipelines.values()) {
      if (pipeline.inFlight === 0) this.#giveUp(pipeline, { unavailable: "stopping" });
    }
  }

  #pipelineOf(group: number, { key, producer }: AppendStream): Pipeline {
    const id = `${group} ${key.length} ${key} ${producer?.epoch} ${producer?.id}`;
    let pipeline = this.#pipelines.get(id);
    if (pipeline === undefined) {
      pipeline = {
        id,
        group,
        key,
        producerId: producer?.id,
        appends: new Set(),
        inFlight: 0,
        isStalled: false,
        rounds: 0,
        storedSeq: -1,
      };
      this.#pipelines.set(id, pipeline);
    }
    return pipeline;
  }

  #send(pipeline: Pipeline, append: Pending): void {
    const { command, pinned } = append;
    const attempt = pinned === undefined ? command : { ...command, incarnation: pinned };
    pipeline.inFlight++;
    this.#options.propose(pipeline.group, attempt, (result) => {
      pipeline.inFlight--;
      // For a retry that is tied to an incarnation, `moved` is a failure: it means that a fork in
      // another group has replaced the stream.
      const isReplaced = pinned !== undefined && "ok" in result && result.ok === "moved";
      if ("ok" in result && !isReplaced) {
        pipeline.rounds = 0;
        pipeline.storedSeq = Math.max(pipeline.storedSeq, command.producer?.seq ?? -1);
        this.#finish(pipeline, append, result);
      } else {
        append.failure = append.failure === UNKNOWN || isUnknown(result) ? UNKNOWN : result;
        if (this.#shouldRetry(pipeline, append, result)) pipeline.isStalled = true;
        else this.#finish(pipeline, append, append.failure);
      }
      if (pipeline.isStalled && pipeline.inFlight === 0) void this.#retry(pipeline);
    });
  }

  #shouldRetry({ appends, storedSeq }: Pipeline, append: Pending, result: CommandResult): boolean {
    const { clock, isIsolated } = this.#options;
    const ageMs = clock.monotonicMs() - append.arrivedMs;
    if (ageMs >= RETRY_WINDOW_MS || isIsolated()) return false;
    if (append.failure !== UNKNOWN) {
      if (awaitsEpochStart(result) && ageMs < EPOCH_START_MS) return true;
      // Results can arrive on different connections, so the missing append may have ended already.
      const isFilled = "expectedSeq" in result && (result.expectedSeq ?? Infinity) <= storedSeq;
      return isGap(result) && (isFilled || hasPredecessor(appends, append));
    }
    // Don't retry a scheduled message. If the retry were a duplicate, its result would lack the
    // message's id.
    if (append.command.later !== undefined) return false;
    // Also retry if an earlier append of the producer is missing, because another shard or node
    // may be retrying that one.
    return "unavailable" in result || isGap(result);
  }

  /** Waits for a leader, and then resends a producer's appends that are waiting for a retry. */
  async #retry(pipeline: Pipeline): Promise<void> {
    const { clock, ask } = this.#options;
    const { signal } = this.#closing;
    await pause(clock, backoffMs(BACKOFF, ++pipeline.rounds), signal);
    if (signal.aborted) return this.#giveUp(pipeline, { unavailable: "stopping" });
    const { group, key, producerId } = pipeline;
    const found = await ask(group, "incarnation", { key, producerId });
    if ("unavailable" in found && found.unavailable === "no_leader") {
      return this.#giveUp(pipeline, found);
    }
    pipeline.isStalled = false;
    for (const append of [...pipeline.appends].sort((one, other) => seqOf(one) - seqOf(other))) {
      // Stop if the previous resend has failed synchronously and stalled the pipeline again.
      if (pipeline.isStalled) return;
      this.#resend(pipeline, append, found);
    }
  }

  /** Resends a waiting append if the leader's reply (`found`) shows that this is safe. */
  #resend(pipeline: Pipeline, append: Pending, found: ResultOf<"incarnation"> | Unavailable): void {
    const { command, failure } = append;
    if (failure === undefined) return this.#send(pipeline, append);
    const ageMs = this.#options.clock.monotonicMs() - append.arrivedMs;
    // Give up if the stream may have been deleted since the append arrived.
    if ("unavailable" in found || found.msSinceDelete <= ageMs) {
      return this.#finish(pipeline, append, failure);
    }
    const { epoch = 0, msSinceChange = 0 } = found.producer ?? {};
    if (epoch > (command.producer?.epoch ?? Infinity) && msSinceChange > ageMs) {
      // A newer epoch had fenced the producer before this append arrived, so no attempt was or
      // will be stored. Forget the earlier failure, and resend the append like a new one.
      append.failure = append.pinned = undefined;
    } else if (failure === UNKNOWN && found.incarnation !== undefined) {
      append.pinned = command.incarnation ?? found.incarnation;
    }
    // mark: a node retries an append after a failover
    this.#send(pipeline, append);
  }

  /**
   * Fails all of a producer's waiting appends. None of them may be in flight.
   *
   * @param reason the result for appends that were never sent
   */
  #giveUp(pipeline: Pipeline, reason: Unavailable): void {
    for (const append of pipeline.appends) this.#finish(pipeline, append, append.failure ?? reason);
  }

  #finish({ id, appends }: Pipeline, append: Pending, result: CommandResult): void {
    appends.delete(append);
    if (appends.size === 0) this.#pipelines.delete(id);
    append.done(result);
  }
}

function isIdempotent({ producer, closed, body, allowsDuplicates }: RoutedAppend): boolean {
  return producer !== undefined || (closed && body === undefined) || allowsDuplicates === true;
}

function seqOf({ command }: Pending): number {
  return command.producer?.seq ?? 0;
}

/** Whether the stream lacks an earlier append of the producer. */
function isGap(result: CommandResult): boolean {
  return "refused" in result &&
    (result.refused === "producer_gap" || result.refused === "producer_epoch_start");
}

/**
 * Whether an append was refused because the first append of its producer epoch hasn't arrived
 * yet. False if that append may have been lost in a recovery.
 */
function awaitsEpochStart(result: CommandResult): boolean {
  return "refused" in result && result.refused === "producer_epoch_start" && !result.recovered;
}

/** Whether an append that arrived before `append` has a lower sequence number. */
function hasPredecessor(appends: Iterable<Pending>, append: Pending): boolean {
  for (const other of appends) {
    if (other === append) break;
    if (seqOf(other) < seqOf(append)) return true;
  }
  return false;
}
