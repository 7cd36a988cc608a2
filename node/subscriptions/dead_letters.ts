import type { Group } from "../../group/mod.ts";
import { type Clock, type LogLine, pause } from "../../io/mod.ts";
import { bucketOf, ERRORS, formatOffset } from "../../protocol/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import {
  type CursorSet,
  offsetAt,
  pathIn,
  type Queue,
  sliceOf,
  type Stream,
} from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import type { Streams } from "../streams/streams.ts";

/** How long to wait if the stream for failures can't accept an event. */
const PAUSE_MS = 5_000;
const UNREADABLE = "an event can't be read";

/** An event that is given up, between two positions. */
interface LostEvent {
  readonly from: number;
  readonly to: number;
  readonly attempts: number;
  readonly error: string;
}

/** Options of {@linkcode DeadLetters}. */
export interface DeadLettersOptions {
  readonly access: GroupAccess;
  readonly streams: Pick<Streams, "append" | "read">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly log: LogLine;
  /** Runs something unless the same is running. */
  readonly once: (name: string, work: () => Promise<unknown>) => void;
}

/**
 * Handles streams whose next event has failed, from the leader of their group: ends pauses, and
 * moves events that are given up to the stream for failures. Only then does the cursor pass them.
 */
export class DeadLetters {
  /** Number of events that were given up here since the start. */
  count = 0;
  readonly #options: DeadLettersOptions;
  /** By subscription, why its stream for failures can't accept events. */
  readonly #problems = new Map<string, string>();

  constructor(options: DeadLettersOptions) {
    this.#options = options;
  }

  /** Starts what is due. */
  startDueWork(group: Group): void {
    const { access, once } = this.#options;
    for (const { id, version, past } of group.state.cursorSets.backfilling) {
      if (past === undefined) continue;
      const backfill = { type: "backfill", id, version, mark: past.mark } as const;
      once(`${group.id} ${id} look back`, () => access.submit(group.id, backfill));
    }
    for (const cursorSet of group.state.cursorSets.waiting()) {
      const { queue, id, version } = cursorSet;
      if (queue === undefined) continue;
      if (queue.isDue(group.nowMs)) {
        once(
          `${group.id} ${id} end pauses`,
          () => access.submit(group.id, { type: "end_pauses", id, version }),
        );
      }
      if (queue.lost.size > 0) {
        once(`${group.id} ${id} give up`, () => this.#giveUpAll(group, cursorSet, queue));
      }
    }
  }

  async #giveUpAll(group: Group, cursorSet: CursorSet, queue: Queue): Promise<void> {
    const { clock, signal, log } = this.#options;
    let isWaiting = false;
    for (const stream of [...queue.lost]) {
      if (signal.aborted || !group.leads) return;
      const problem = await this.#giveUp(group, cursorSet, queue, stream);
      if (problem === undefined) {
        // mark: events of a subscription are given up
        this.#problems.delete(cursorSet.id);
        continue;
      }
      // Once is enough, because this goes on until somebody does something.
      if (this.#problems.get(cursorSet.id) !== problem) {
        log(`events of ${cursorSet.id} can't be given up: ${problem}`, "warn");
      }
      // mark: events of a subscription can't be given up
      this.#problems.set(cursorSet.id, problem);
      isWaiting = true;
      // The other streams have events of their own, but the same stream for failures.
      if (problem !== UNREADABLE) break;
    }
    if (isWaiting) await pause(clock, PAUSE_MS, signal);
  }

  /** Returns why it's impossible now. */
  async #giveUp(
    group: Group,
    cursorSet: CursorSet,
    queue: Queue,
    stream: Stream,
  ): Promise<string | undefined> {
    const { access, clock } = this.#options;
    const trouble = queue.troubles.get(stream);
    if (trouble === undefined || !queue.lost.has(stream)) return;
    const { key, incarnation } = stream;
    const { position: from, failures, expiries, error } = trouble;
    const to = trouble.end ?? await this.#endOf(stream, from);
    if (to === undefined) return UNREADABLE;
    const attempts = failures + expiries;
    const problem = await this.#writeLetter(cursorSet, stream, { from, to, attempts, error });
    if (problem !== undefined) return problem;
    const { id, version } = cursorSet;
    const giveUp = { type: "give_up", id, version, key, incarnation, from, to } as const;
    await submitUntilKnown(access, clock, group.id, giveUp);
    this.count++;
    return undefined;
  }

  /** Notes an event in the stream for failures, if there is one. Returns why it's impossible now. */
  async #writeLetter(
    { id, version, deadLetters }: CursorSet,
    { key, incarnation, gaps }: Stream,
    { from, to, attempts, error }: LostEvent,
  ): Promise<string | undefined> {
    if (deadLetters === undefined) return undefined;
    const bucket = bucketOf(id);
    const letter = {
      stream: pathIn(bucket, key) ?? key,
      incarnation,
      offset: formatOffset(offsetAt(gaps, from)),
      end_offset: formatOffset(offsetAt(gaps, to)),
      attempts,
      error,
      subscription: id.slice(bucket.length + 1),
    };
    const result = await this.#options.streams.append({
      type: "append",
      key: deadLetters,
      contentType: "application/json",
      closed: false,
      body: { data: sliceOf(new TextEncoder().encode(`${JSON.stringify(letter)},`)) },
      // The next event of this stream has a higher epoch.
      producer: { id: `${id}#${version} ${incarnation}`, epoch: from, seq: 0 },
    });
    const isLate = "refused" in result && result.refused === "producer_epoch_stale";
    if ("ok" in result || isLate) return undefined;
    const reason = "refused" in result ? ERRORS[result.refused].message : "it has no leader";
    return `the stream for failures can't take them: ${reason}`;
  }

  /** Where the message ends that begins at a position. */
  async #endOf({ key, incarnation }: Stream, from: number): Promise<number | undefined> {
    const request = { key, from, maxBytes: 1, incarnation, touch: false };
    const result = await this.#options.streams.read(request);
    if ("plan" in result) return result.plan.messageEnd ?? result.plan.next;
    // A StreamSnapshot has replaced it.
    const isTrimmed = "refused" in result && result.refused === "offset_trimmed";
    return isTrimmed ? result.facts?.earliest : undefined;
  }
}
