import type { Outcome } from "./fold_worker.ts";
import { ModuleRefusal } from "./module_reader.ts";
import type { Order } from "./orders.ts";
import type { CheckedModule, FoldFailure, FoldRequest, FoldResult } from "./types.ts";

/** Bytes of messages that the worker gets at once, unless the state is larger. */
const PART_BYTES = 1024 * 1024;
/** Messages that the worker gets at once. */
const PART_MESSAGES = 16 * 1024;
/** After so many crashes in a row, the fold is to blame. */
const CRASHES_MAX = 2;

/** The worker that is to carry out an order. */
export interface Recipient {
  /** Whether it is the second one, which gives up on what is slow or fails. */
  readonly isQuick: boolean;
  /** Most bytes of a state and its messages. */
  readonly inputBytes: number;
  /** Whether it has a module. */
  knows(digest: string): boolean;
}

/** Something that workers do in one or more turns. */
export interface Job {
  /** The stream or bucket whose turns it takes. */
  readonly key: string;
  /** Ends the job if nobody needs its result any more. Returns whether that is so. */
  endIfAbandoned(): boolean;
  /** Whether the second worker, which has room for so many bytes, should try the next turn. */
  mayBeQuick(inputBytes: number): boolean;
  /** The next turn; undefined if the job has ended instead. */
  order(recipient: Recipient): Order | undefined;
  /** Handles what came of the turn. Returns whether the job is done. */
  receive(outcome: Outcome, isQuick: boolean): boolean;
  /** The server can't do it. */
  fail(error: Error): void;
}

/** Folds messages, part by part. */
export class FoldJob implements Job {
  readonly key: string;
  readonly #request: FoldRequest;
  readonly #outOfMemory: FoldFailure;
  readonly #resolve: (result: FoldResult) => void;
  readonly fail: (error: Error) => void;
  #state: Uint8Array;
  #folded = 0;
  #skipped = 0;
  /** Messages of the last order. */
  #sent = 0;
  #crashes = 0;
  /** One of the messages before this one has crashed the worker, so it gets half of them at a time. */
  #suspects = 0;
  #isSlow = false;
  /** Whether a worker has run out of memory with it. On Deno, this can also leave one hanging. */
  #wasTooLarge = false;

  /** @param outOfMemory the failure if it doesn't fit */
  constructor(
    request: FoldRequest,
    outOfMemory: FoldFailure,
    resolve: (result: FoldResult) => void,
    reject: (error: Error) => void,
  ) {
    this.key = request.key ?? "";
    this.#request = request;
    this.#outOfMemory = outOfMemory;
    this.#resolve = resolve;
    this.fail = reject;
    this.#state = request.state;
  }

  endIfAbandoned(): boolean {
    return this.#request.isAbandoned?.() === true && this.#end();
  }

  mayBeQuick(inputBytes: number): boolean {
    return !this.#isSlow && this.#fits(inputBytes);
  }

  /** Whether there is room for the state and the next message. */
  #fits(inputBytes: number): boolean {
    return this.#state.length + (this.#request.messages[this.#folded]?.length ?? 0) <= inputBytes;
  }

  order({ isQuick, inputBytes, knows }: Recipient): Order | undefined {
    if (this.endIfAbandoned()) return undefined;
    // One large allocation in a full heap can end the whole process, so it isn't even tried.
    if (!this.#fits(inputBytes)) return void this.#end(this.#outOfMemory);
    const { fold, messages } = this.#request;
    const part: Uint8Array[] = [];
    const { length } = this.#state;
    const bytesMax = Math.min(Math.max(PART_BYTES, length), inputBytes - length);
    const suspects = this.#suspects - this.#folded;
    const partMax = suspects > 0 ? Math.ceil(suspects / 2) : PART_MESSAGES;
    let bytes = 0;
    for (let at = this.#folded; at < messages.length && part.length < partMax; at++) {
      const message = messages[at] as Uint8Array; // at < messages.length
      if (part.length > 0 && bytes + message.length > bytesMax) break;
      part.push(message);
      bytes += message.length;
    }
    this.#sent = part.length;
    const joined = new Uint8Array(bytes);
    const ends = new Uint32Array(part.length);
    let end = 0;
    for (const [at, message] of part.entries()) {
      joined.set(message, end);
      ends[at] = end += message.length;
    }
    return {
      type: "fold",
      isQuick,
      fold: typeof fold === "string" ? fold : {
        digest: fold.digest,
        ...knows(fold.digest) ? {} : { bytes: fold.bytes.slice().buffer },
      },
      state: this.#state.slice().buffer,
      messages: joined.buffer,
      ends: ends.buffer,
    };
  }

  receive(outcome: Outcome, isQuick: boolean): boolean {
    if (outcome.type === "folded") return this.#goOn(outcome.result);
    if (this.endIfAbandoned()) return true;
    if (outcome.type === "forgotten") return false;
    // A fold that crashes a worker is slow, too. Only the main worker decides that one has failed.
    this.#isSlow = true;
    if (isQuick) return false;
    if (outcome.type === "failed") {
      this.fail(new Error(outcome.reason));
      return true;
    }
    if (outcome.type !== "crashed") return false;
    this.#suspects = this.#folded + this.#sent;
    this.#wasTooLarge ||= outcome.isOutOfMemory;
    if (++this.#crashes < CRASHES_MAX || this.#sent > 1) return false;
    const reason = this.#wasTooLarge ? "out_of_memory" : "crashed";
    return this.#end({ reason, detail: outcome.reason });
  }

  #goOn({ state, folded, skipped, failure }: FoldResult): boolean {
    this.#state = state;
    this.#folded += folded;
    this.#skipped += skipped;
    this.#crashes = 0;
    const { messages, isTimeUp } = this.#request;
    if (failure !== undefined || this.#folded >= messages.length) return this.#end(failure);
    // Another job would have to crash the worker again to find the suspects.
    const isNarrowing = this.#folded < this.#suspects && folded === this.#sent;
    return !isNarrowing && isTimeUp?.() === true && this.#end();
  }

  #end(cause?: FoldFailure): true {
    const result = { state: this.#state, folded: this.#folded, skipped: this.#skipped };
    const failure = cause?.reason === "out_of_memory" ? this.#outOfMemory : cause;
    this.#resolve(failure === undefined ? result : { ...result, failure });
    return true;
  }
}

/** Checks a module. */
export class CheckJob implements Job {
  readonly key: string;
  readonly #bytes: Uint8Array;
  readonly #resolve: (module: CheckedModule) => void;
  readonly fail: (error: Error) => void;
  #crashes = 0;

  constructor(
    bytes: Uint8Array,
    key: string,
    resolve: (module: CheckedModule) => void,
    reject: (error: Error) => void,
  ) {
    this.#bytes = bytes;
    this.key = key;
    this.#resolve = resolve;
    this.fail = reject;
  }

  endIfAbandoned(): boolean {
    return false;
  }

  mayBeQuick(): boolean {
    return false;
  }

  order(): Order {
    return { type: "check", bytes: this.#bytes.slice().buffer };
  }

  receive(outcome: Outcome): boolean {
    if (outcome.type === "checked") this.#resolve(outcome.module);
    else if (outcome.type === "refused") this.fail(new ModuleRefusal(outcome.reason));
    else if (outcome.type === "failed") this.fail(new Error(outcome.reason));
    else if (outcome.type !== "crashed" || ++this.#crashes < CRASHES_MAX) return false;
    else this.fail(new ModuleRefusal(`it crashes: ${outcome.reason}`));
    return true;
  }
}
