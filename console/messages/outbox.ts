/**
 * What the user has written for a stream, until the server has it. It outlasts the form and the page.
 *
 * @module
 */

import { appendBody, type ShownStream, type StreamName } from "../api/streams.ts";
import { explainError } from "../ui/problem.tsx";
import { createStore, type Store } from "../ui/store.ts";

/** A message that isn't appended yet. */
export type Draft = string | File;

/** The stream that the page shows when the user sends a message. */
export interface Target extends ShownStream {
  readonly contentType: string;
}

/** The messages of an {@linkcode Outbox}. */
export interface Drafts {
  /** The text in the form. */
  readonly text: string;
  /** The file in the form, which is sent instead of the text. */
  readonly file: File | undefined;
  /** The first one is in flight, and the others wait for it. */
  readonly sending: readonly Draft[];
  /** Messages that have failed or were behind one, and for which the form had no room. */
  readonly unsent: readonly Draft[];
  readonly error: string;
}

const outboxes = new Map<string, Outbox>();

/** Returns the outbox of a stream. */
export function outboxOf(name: StreamName): Outbox {
  const key = `${name.bucket}/${name.stream}`;
  const outbox = outboxes.get(key) ?? new Outbox();
  outboxes.set(key, outbox);
  return outbox;
}

/** Appends messages one at a time, and stops at a failure, so that they keep their order. */
export class Outbox {
  readonly drafts: Store<Drafts> = createStore<Drafts>(
    { text: "", file: undefined, sending: [], unsent: [], error: "" },
  );

  /** Whether it has no message at all. */
  get isEmpty(): boolean {
    const { sending, unsent } = this.drafts.value;
    return this.#isFormEmpty && sending.length === 0 && unsent.length === 0;
  }

  get #isFormEmpty(): boolean {
    const { text, file } = this.drafts.value;
    return text === "" && file === undefined;
  }

  change(changes: Partial<Drafts>): void {
    this.drafts.value = { ...this.drafts.value, ...changes };
  }

  /** Sends what is in the form, and makes room for the next message. */
  submit(target: Target): void {
    if (this.#isFormEmpty) return;
    const { text, file } = this.drafts.value;
    this.change(file === undefined ? { text: "" } : { file: undefined });
    this.#send(file ?? text, target);
  }

  /** Sends an unsent message. */
  retry(index: number, target: Target): void {
    const draft = this.discard(index);
    if (draft !== undefined) this.#send(draft, target);
  }

  /** Removes an unsent message, and returns it. */
  discard(index: number): Draft | undefined {
    const { unsent } = this.drafts.value;
    this.change({ unsent: unsent.toSpliced(index, 1) });
    return unsent[index];
  }

  /** Moves an unsent message into the form, which must be empty. */
  edit(index: number): void {
    const draft = this.discard(index);
    this.change(typeof draft === "string" ? { text: draft } : { file: draft });
  }

  async #send(draft: Draft, target: Target): Promise<void> {
    const before = this.drafts.value.sending;
    this.change({ sending: [...before, draft], error: "" });
    if (before.length > 0) return;
    try {
      for (let next; (next = this.drafts.value.sending[0]) !== undefined;) {
        await appendBody(target, target.contentType, next);
        this.change({ sending: this.drafts.value.sending.slice(1) });
      }
    } catch (reason) {
      const { sending, unsent } = this.drafts.value;
      this.change({ sending: [], unsent: [...sending, ...unsent], error: explainError(reason) });
      if (this.#isFormEmpty) this.edit(0);
    }
  }
}
