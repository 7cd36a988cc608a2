/**
 * Yjs documents with the official provider.
 *
 * @module
 */

import { YjsProvider, type YjsProviderOptions } from "@durable-streams/y-durable-streams";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { eventually } from "./expect.ts";

/** The time limit for a change to reach a document. */
export const SYNC_MS_MAX = 60_000;

/** A document that somebody has opened. */
export class OpenDocument implements Disposable {
  readonly doc: Y.Doc = new Y.Doc();
  readonly text: Y.Text = this.doc.getText("text");
  readonly awareness: Awareness = new Awareness(this.doc);
  readonly errors: Error[] = [];
  readonly provider: YjsProvider;

  /** @param url of the server */
  constructor(url: string, path: string, options: Partial<YjsProviderOptions> = {}) {
    const [bucket, ...names] = path.split("/");
    const baseUrl = `${url}/v1/yjs/${bucket}`;
    this.provider = new YjsProvider({
      doc: this.doc,
      baseUrl,
      docId: names.join("/"),
      awareness: this.awareness,
      ...options,
    });
    this.provider.on("error", (error: Error) => this.errors.push(error));
  }

  /** Waits until the provider has everything. */
  async synced(): Promise<this> {
    await eventually(() => this.provider.synced, "the document is synced", SYNC_MS_MAX);
    return this;
  }

  async shows(text: string): Promise<void> {
    await eventually(
      () => `${this.text}` === text,
      `the text is ${text.slice(0, 100)}`,
      SYNC_MS_MAX,
    );
  }

  /** Names of the others who show their cursors. */
  get others(): string[] {
    const { clientID } = this.doc;
    return [...this.awareness.getStates()].flatMap(([id, { name }]) =>
      id === clientID || name === undefined ? [] : [name]
    );
  }

  [Symbol.dispose](): void {
    this.provider.destroy();
    this.awareness.destroy();
  }
}

/** Frames updates as the provider does: each after its length, up to 16 KiB. */
export function framed(...updates: Uint8Array[]): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(updates.flatMap((update) => {
    const length: number[] = [];
    let left = update.length;
    for (; left >= 0x80; left >>= 7) length.push(left & 0x7f | 0x80);
    return [...length, left, ...update];
  }));
}

/** The updates of a document in which somebody types a text. */
export function updatesOf(text: string): Uint8Array[] {
  const doc = new Y.Doc();
  const updates: Uint8Array[] = [];
  doc.on("update", (update: Uint8Array) => updates.push(update));
  const all = doc.getText("text");
  for (const letter of text) all.insert(all.length, letter);
  return updates;
}
