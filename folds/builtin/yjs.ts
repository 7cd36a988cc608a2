import type * as Y from "yjs";
import { FoldError, type Reducer, UnreadableMessage } from "../reducer.ts";
import { checkMessage, checkUpdate, faultOf } from "./yjs_updates.ts";

/** The package `yjs`. It is only loaded when a stream needs it. */
export type Yjs = typeof Y;

/**
 * `yjs`: the updates of a Yjs document, as the official provider `y-durable-streams` sends them. A
 * message contains one or more updates, each after its length as a variable-length integer. The state
 * is a single update with the whole document, without the contents that have been deleted.
 *
 * Messages that Yjs can't read are skipped, as the provider does: if they were a failure, one wrong
 * message would end the fold for good, because nobody can remove it from the stream.
 */
export class YjsReducer implements Reducer {
  readonly isReusable = true;
  readonly #yjs: Yjs;
  readonly #document: Y.Doc;

  constructor(yjs: Yjs, state: Uint8Array) {
    this.#yjs = yjs;
    this.#document = new yjs.Doc();
    if (state.length === 0) return;
    const fault = faultOf(checkUpdate(state));
    if (fault !== undefined) {
      throw new FoldError("invalid_state", `the state isn't a Yjs update: ${fault}`);
    }
    try {
      yjs.applyUpdate(this.#document, state);
    } catch {
      throw new FoldError("invalid_state", "the state isn't a Yjs update");
    }
  }

  fold(message: Uint8Array): boolean {
    const updates: Uint8Array[] = [];
    if (faultOf(checkMessage(message, (one) => updates.push(one))) !== undefined) return false;
    try {
      this.#yjs.transact(this.#document, () => {
        for (const update of updates) this.#yjs.applyUpdate(this.#document, update);
      });
    } catch {
      // A part of the update may be in the document.
      throw new UnreadableMessage();
    }
    return true;
  }

  state(): Uint8Array {
    try {
      return this.#yjs.encodeStateAsUpdate(this.#document);
    } catch {
      throw new UnreadableMessage();
    }
  }
}
