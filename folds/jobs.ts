import { ModuleRefusal } from "./module_reader.ts";
import type { Order, WorkerReply } from "./orders.ts";
import type { CheckedModule, FoldRequest, FoldResult } from "./types.ts";

/** Bytes of messages that the worker gets at once, unless the state is larger. */
const PART_BYTES = 1024 * 1024;
/** Messages that the worker gets at once. */
const PART_MESSAGES = 16 * 1024;
/** After so many crashes in a row, the fold is to blame. */
const CRASHES_MAX = 2;

/** Something that the worker does in one or more steps. */
export interface Job {
  /** The next step. @param isKnown whether the worker has a module, by digest */
  order(isKnown: (digest: string) => boolean): Order;
  /** Handles the reply. Returns whether the job is done. */
  receive(reply: WorkerReply): boolean;
  /** The worker has crashed during the last step. Returns whether the job is done. */
  crash(reason: string): boolean;
  /** The server can't do it. */
  fail(error: Error): void;
}

/** Folds messages, part by part. */
export class FoldJob implements Job {
  readonly #request: FoldRequest;
  readonly #resolve: (result: FoldResult) => void;
  readonly fail: (error: Error) => void;
  #state: Uint8Array;
  #folded = 0;
  #skipped = 0;
  /** Messages of the last order. */
  #sent = 0;
  #crashes = 0;
  /** One of the messages before this one has crashed the worker, so it gets them one by one. */
  #suspects = 0;

  constructor(
    request: FoldRequest,
    resolve: (result: FoldResult) => void,
    reject: (error: Error) => void,
  ) {
    this.#request = request;
    this.#resolve = resolve;
    this.fail = reject;
    this.#state = request.state;
  }

  order(isKnown: (digest: string) => boolean): Order {
    const { fold, messages } = this.#request;
    const part: Uint8Array[] = [];
    const bytesMax = Math.max(PART_BYTES, this.#state.length);
    const partMax = this.#folded < this.#suspects ? 1 : PART_MESSAGES;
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
      fold: typeof fold === "string" ? fold : {
        digest: fold.digest,
        ...isKnown(fold.digest) ? {} : { bytes: fold.bytes.slice().buffer },
      },
      state: this.#state.slice().buffer,
      messages: joined.buffer,
      ends: ends.buffer,
    };
  }

  receive(reply: WorkerReply): boolean {
    if (reply.type !== "folded") return false;
    const { state, folded, skipped, failure } = reply.result;
    this.#state = state;
    this.#folded += folded;
    this.#skipped += skipped;
    this.#crashes = 0;
    const isDone = failure !== undefined || this.#folded >= this.#request.messages.length;
    if (isDone) this.#end(failure);
    return isDone;
  }

  crash(detail: string): boolean {
    this.#suspects = this.#folded + this.#sent;
    if (++this.#crashes < CRASHES_MAX || this.#sent > 1) return false;
    this.#end({ reason: "crashed", detail });
    return true;
  }

  #end(failure: FoldResult["failure"]): void {
    const result = { state: this.#state, folded: this.#folded, skipped: this.#skipped };
    this.#resolve(failure === undefined ? result : { ...result, failure });
  }
}

/** Checks a module. */
export class CheckJob implements Job {
  readonly #bytes: Uint8Array;
  readonly #resolve: (module: CheckedModule) => void;
  readonly fail: (error: Error) => void;
  #crashes = 0;

  constructor(
    bytes: Uint8Array,
    resolve: (module: CheckedModule) => void,
    reject: (error: Error) => void,
  ) {
    this.#bytes = bytes;
    this.#resolve = resolve;
    this.fail = reject;
  }

  order(): Order {
    return { type: "check", bytes: this.#bytes.slice().buffer };
  }

  receive(reply: WorkerReply): boolean {
    if (reply.type === "checked") this.#resolve(reply.module);
    else if (reply.type === "refused") this.fail(new ModuleRefusal(reply.reason));
    else return false;
    return true;
  }

  crash(reason: string): boolean {
    if (++this.#crashes < CRASHES_MAX) return false;
    this.fail(new ModuleRefusal(`it crashes: ${reason}`));
    return true;
  }
}
