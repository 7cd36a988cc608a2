/**
 * Yjs providers whose network and login a test controls.
 *
 * @module
 */

import * as Y from "yjs";
import { type ProviderOptions, UrsulaProvider } from "../../adapters/yjs.ts";
import { type ConnectOptions, Ursula } from "../../client/mod.ts";
import { SYNC_MS_MAX } from "../http/documents.ts";
import { eventually } from "../http/expect.ts";

/** Options of {@linkcode Editor}. The server doesn't get the token, so any token works. */
export type EditorOptions = ProviderOptions & Pick<ConnectOptions, "token"> & { doc?: Y.Doc };

/** A document with a provider. */
export class Editor implements Disposable {
  readonly doc: Y.Doc;
  readonly provider: UrsulaProvider;
  readonly errors: Error[] = [];
  /** The token of each append that has got through. */
  readonly appends: (string | undefined)[] = [];
  /** How many appends were tried. */
  tries = 0;
  /** Can replace the response to an append. */
  onAppend: ((producer: string) => Promise<Response> | undefined) | undefined;
  /** Reads wait for this before they get their response. */
  readGate: Promise<void> | undefined;
  isOutdated = false;

  constructor(url: string, name: string, options: EditorOptions = {}) {
    const ursula = new Ursula(url, { token: options.token, fetch: this.#fetch });
    this.doc = options.doc ?? new Y.Doc();
    this.provider = new UrsulaProvider(ursula, name, this.doc, options);
    this.provider.on("error", (error) => this.errors.push(error));
    this.provider.on("outdated", () => this.isOutdated = true);
  }

  get text(): string {
    return `${this.doc.getText()}`;
  }

  /** The code of each error. */
  get codes(): unknown[] {
    return this.errors.map((error) => Object(error).code);
  }

  /** Makes an edit for each letter. */
  type(text: string): void {
    for (const letter of text) this.doc.getText().insert(this.text.length, letter);
  }

  /** Waits until it is loaded and saved. */
  async settled(): Promise<this> {
    await eventually(
      () => this.provider.synced && this.provider.saved,
      "everything is saved",
      SYNC_MS_MAX,
    );
    return this;
  }

  /** Types while appends fail, and waits until one has. */
  async typeOffline(text: string): Promise<void> {
    const { tries } = this;
    this.onAppend = () => Promise.reject(new TypeError("Failed to fetch"));
    this.type(text);
    await eventually(() => this.tries > tries, "an append has failed", SYNC_MS_MAX);
  }

  readonly #fetch: typeof fetch = async (url, init: RequestInit = {}) => {
    const headers = new Headers(init.headers);
    const token = headers.get("authorization")?.replace("Bearer ", "");
    headers.delete("authorization");
    const producer = headers.get("producer-id");
    if (producer !== null) {
      this.tries++;
      const response = this.onAppend?.(producer);
      if (response) return await response;
      this.appends.push(token);
    } else await this.readGate;
    return await fetch(url, { ...init, headers });
  };

  [Symbol.dispose](): void {
    this.doc.destroy();
  }
}

/** Returns the text that the server has, or undefined if there is no document. */
export async function storedText(url: string, name: string): Promise<string | undefined> {
  const stream = new Ursula(url).stream<Uint8Array, Uint8Array>(name);
  if (!await stream.info()) return undefined;
  const { state } = await stream.state();
  const doc = new Y.Doc();
  if (state.length > 0) Y.applyUpdate(doc, state);
  return `${doc.getText()}`;
}
