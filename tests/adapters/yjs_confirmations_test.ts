/** When the confirmed version of a document is computed, on simulated time. */

import assert from "node:assert/strict";
import * as Y from "yjs";
import { Confirmations } from "../../adapters/yjs/confirmations.ts";
import type { DocumentBatch } from "../../adapters/yjs/read.ts";
import { VirtualTime } from "../client/virtual_time.ts";

const BATCH = { messages: [] } as unknown as DocumentBatch;

class Typist implements Disposable {
  readonly time = new VirtualTime();
  readonly doc = new Y.Doc();
  /** How many letters each reported version has. */
  readonly reported: number[] = [];
  readonly confirmations = new Confirmations({
    doc: this.doc,
    readOnly: false,
    onConfirmed: ({ sv }) => this.reported.push([...sv.values()][0] ?? 0),
  });

  /** Types a letter that the server confirms at once. */
  type(): void {
    this.doc.getText().insert(0, "a");
    this.confirmations.confirmAll();
  }

  pass(ms: number): Promise<void> {
    return this.time.until(new Promise((resolve) => setTimeout(resolve, ms)));
  }

  [Symbol.dispose](): void {
    this.time[Symbol.dispose]();
  }
}

Deno.test("the batches of a load are reported once a second, despite local edits", async () => {
  using typist = new Typist();
  const serverDoc = new Y.Doc();
  for (let batches = 0; batches < 7; batches++) {
    serverDoc.getText().insert(0, "a");
    typist.confirmations.noteReceived(BATCH, serverDoc);
    typist.confirmations.noteEdit();
    await typist.pass(400);
  }
  await typist.pass(2_000);
  assert.deepEqual([typist.reported, typist.time.pending], [[1, 3, 5, 7], 0]);
});

Deno.test("a version isn't reported while an edit waits for the server", async () => {
  using typist = new Typist();
  typist.type();
  typist.type();
  typist.doc.getText().insert(0, "b");
  typist.confirmations.noteEdit();
  await typist.pass(5_000);
  assert.deepEqual(typist.reported, [1]);
  typist.confirmations.confirmAll();
  assert.deepEqual(typist.reported, [1, 3], "after a pause, a report doesn't wait");
  typist.confirmations.stop();
});

for (const type of ["beforeunload", "pagehide"]) {
  Deno.test(`a page reports its version at once on ${type}`, () => {
    using typist = new Typist();
    typist.type();
    typist.type();
    assert.deepEqual(typist.reported, [1]);
    dispatchEvent(new Event(type));
    assert.deepEqual([typist.reported, typist.time.pending], [[1, 2], 0]);
  });
}
