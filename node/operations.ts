import { type Clock, messageOf, type Random } from "../io/mod.ts";
import type { Operation } from "../protocol/mod.ts";
import { newId } from "./formation/node_data.ts";

/** How long an operation is remembered after its end. */
const REMEMBERED_MS = 3_600_000;
/**
 * For this long after its start, an operation that no client has polled is returned again for
 * the same request, because the first response may have been lost.
 */
const UNSEEN_MS = 60_000;

/** The callback through which an operation reports its progress. */
export type OnProgress = (progress: Pick<Operation, "done" | "total">) => void;

/** The result of an operation. */
export type OperationResult = Pick<Operation, "backup" | "problems">;

interface Entry {
  operation: Operation;
  readonly what: string;
  readonly beganMs: number;
  endedMs: number | undefined;
  isSeen: boolean;
}

/** Tracks long-running operations, which outlast their request and are polled by id. */
export class Operations {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #entries = new Map<string, Entry>();

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Returns an operation's progress; undefined if the id is unknown or has expired. */
  get(id: string): Operation | undefined {
    this.#forgetOld();
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.isSeen = true;
    return entry?.operation;
  }

  /**
   * Starts an operation. Returns an existing one with the same `what` instead, if that is still
   * running, or is recent and has never been polled.
   *
   * @param what deduplication key: the kind of work and its target
   */
  begin(
    what: string,
    work: (onProgress: OnProgress) => Promise<OperationResult>,
  ): Operation {
    this.#forgetOld();
    const beganMs = this.#clock.monotonicMs();
    const same = [...this.#entries.values()].find((entry) =>
      entry.what === what &&
      (entry.operation.state === "running" || !entry.isSeen && beganMs - entry.beganMs < UNSEEN_MS)
    );
    if (same !== undefined) return same.operation;
    const id = newId({ random: this.#random });
    const entry: Entry = {
      operation: { id, state: "running", done: 0, total: 0 },
      what,
      beganMs,
      endedMs: undefined,
      isSeen: false,
    };
    this.#entries.set(id, entry);
    const update = (changes: Partial<Operation>) => {
      entry.operation = { ...entry.operation, ...changes };
    };
    void work(update).then(
      (result) => update({ state: "done", ...result }),
      (reason) => {
        const error = messageOf(reason);
        update({ state: "failed", error });
      },
    ).finally(() => entry.endedMs = this.#clock.monotonicMs());
    return entry.operation;
  }

  #forgetOld(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { endedMs }] of this.#entries) {
      if (endedMs !== undefined && nowMs - endedMs > REMEMBERED_MS) this.#entries.delete(id);
    }
  }
}
