import { type Clock, messageOf, type Random } from "../io/mod.ts";
import type { Operation } from "../protocol/mod.ts";
import { newId } from "./formation/store.ts";

/** How long an operation is remembered after its end. */
const REMEMBERED_MS = 3_600_000;
/**
 * If nobody has asked about an operation within this time, the response to the request that began it
 * may be lost. The same request then gets the same operation.
 */
const UNSEEN_MS = 60_000;

/** How an operation tells how far it is. */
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

/** Work that takes longer than a request. */
export class Operations {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #entries = new Map<string, Entry>();

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** How far an operation is; undefined if there is none with this id, or it ended long ago. */
  get(id: string): Operation | undefined {
    this.#forgetOld();
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.isSeen = true;
    return entry?.operation;
  }

  /**
   * Begins an operation. If the same one is running, or nobody knows yet that it has ended, returns
   * that one.
   *
   * @param what names the work and what it is done with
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
