/**
 * A document whose clients publish snapshots, so that it opens fast. See `../folds.md`.
 *
 * @module
 */

import type { Stream, Ursula } from "@ursula/client";

/** One edit: sets a field. */
export interface Edit {
  readonly field: string;
  readonly value: string;
}

/** Publish a snapshot after this many edits. */
const EDITS_PER_SNAPSHOT = 1_000;

/** One client's copy of a document with many authors. */
export class SharedDocument {
  /** The fields, as of the last edit that `follow()` has read. */
  fields: ReadonlyMap<string, string> = new Map();
  readonly #stream: Stream<Edit, [string, string][]>;

  /** @param name of the stream, such as `documents/minutes` */
  constructor(ursula: Ursula, name: string) {
    this.#stream = ursula.stream(name);
  }

  /** Saves an edit. It shows in `fields` once `follow()` has read it. */
  async edit(edit: Edit): Promise<void> {
    await this.#stream.append(edit);
  }

  /** Reads the document and then each new edit. Yields whenever `fields` has changed. */
  async *follow(): AsyncGenerator<void> {
    const fields = new Map<string, string>();
    this.fields = fields;
    let edits = 0;
    for await (const batch of this.#stream.open().batches()) {
      const { snapshot, messages, offset, incarnation } = batch;
      if (snapshot) {
        // It replaces all edits so far.
        fields.clear();
        for (const [field, value] of snapshot.state) fields.set(field, value);
        edits = 0;
      }
      for (const { field, value } of messages) fields.set(field, value);
      edits += messages.length;
      if (edits >= EDITS_PER_SNAPSHOT) {
        // If another client was faster, that is just as good.
        await this.#stream.publishSnapshot([...fields], offset, { incarnation });
        edits = 0;
      }
      yield;
    }
  }
}
