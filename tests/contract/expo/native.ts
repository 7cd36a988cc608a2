/**
 * Stands in for the native modules of an Android app, with Node's HTTP client. They are as strict and
 * as careless as those of React Native and Expo, where that concerns the client.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { pipeline, type Readable } from "node:stream";
import { createGunzip } from "node:zlib";

type HeaderList = [name: string, value: string][];

interface NativeInit {
  readonly method: string;
  readonly headers: HeaderList;
}

interface BlobData {
  readonly blobId: string;
  readonly offset: number;
  readonly size: number;
  readonly type?: string;
}

type BlobPart = { type: "string"; data: string } | { type: "blob"; data: BlobData };

/** A response, and its URL after all redirects. */
interface Received {
  readonly message: IncomingMessage;
  readonly url: string;
  readonly body: Readable;
}

// The app replaces these globals.
const { AbortController, URL } = globalThis;

const blobs = new Map<string, Buffer>();
const requests = new Map<number, AbortController>();

/** Sends a request, and follows a redirect with a GET. */
async function send(
  url: string,
  { method, headers }: NativeInit,
  body: Uint8Array | undefined,
  signal: AbortSignal,
): Promise<Received> {
  for (const [name, value] of headers) {
    if (typeof value !== "string" || /[^\t -~]/.test(value)) throw new Error(`invalid ${name}`);
  }
  // OkHttp asks for gzip and decodes it, unless the app chooses an encoding or a range.
  const decodes = !headers.some(([name]) => /^(accept-encoding|range)$/i.test(name));
  const fields = { ...Object.fromEntries(headers), ...decodes && { "accept-encoding": "gzip" } };
  const message = await new Promise<IncomingMessage>((resolve, reject) => {
    const sent = request(url, { method, headers: fields }, resolve);
    sent.on("error", reject).end(body);
    signal.addEventListener("abort", () => sent.destroy());
  });
  if (![301, 302, 303].includes(message.statusCode ?? 0)) {
    return { message, url, body: decodes && method !== "HEAD" ? decode(message) : message };
  }
  message.resume();
  const next = new URL(message.headers.location ?? "", url).href;
  return await send(next, { method: "GET", headers }, undefined, signal);
}

/** Returns the plain body, and removes the headers that describe the compressed one. */
function decode(message: IncomingMessage): Readable {
  const { headers, statusCode } = message;
  if (headers["content-encoding"] !== "gzip" || statusCode === 304) return message;
  delete headers["content-encoding"];
  delete headers["content-length"];
  // Its reader gets the error.
  return pipeline(message, createGunzip(), () => {});
}

function headersOf({ headers }: IncomingMessage): HeaderList {
  return Object.entries(headers).map(([name, value]) => [name, `${value}`]);
}

/** The base class of Expo's responses, which compiled code calls like a constructor. */
class NativeResponse extends EventEmitter {
  received: Received | undefined;
  #chunks: Buffer[] = [];
  #state: "buffering" | "streaming" | "cancelled" | "ended" = "buffering";
  #ended: Promise<void> | undefined;

  get status(): number | undefined {
    return this.received?.message.statusCode;
  }

  get statusText(): string | undefined {
    return this.received?.message.statusMessage;
  }

  get url(): string | undefined {
    return this.received?.url;
  }

  /** Android only reports a redirect that it hasn't followed. */
  get redirected(): boolean {
    return false;
  }

  get _rawHeaders(): HeaderList {
    return this.received ? headersOf(this.received.message) : [];
  }

  receive(received: Received): void {
    this.received = received;
    this.#ended = this.#pump(received.body);
  }

  async startStreaming(): Promise<Uint8Array | null> {
    await new Promise((resolve) => setTimeout(resolve));
    if (this.#state === "ended") return this.#take();
    this.#state = "streaming";
    this.emit("didReceiveResponseData", this.#take());
    return null;
  }

  cancelStreaming(): void {
    if (this.#state === "streaming") this.#state = "cancelled";
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    await this.#ended;
    return this.#take().buffer;
  }

  async text(): Promise<string> {
    await this.#ended;
    return Buffer.from(this.#take()).toString();
  }

  /** Only a stream that has started hears of a broken connection. */
  async #pump(body: Readable): Promise<void> {
    try {
      for await (const chunk of body) {
        if (this.#state === "cancelled") break;
        if (this.#state === "buffering") this.#chunks.push(chunk);
        else this.emit("didReceiveResponseData", new Uint8Array(chunk));
      }
      if (this.#state === "streaming") this.emit("didComplete");
    } catch (error) {
      if (this.#state === "streaming") this.emit("didFailWithError", `${error}`);
    }
    this.#state = "ended";
    this.emit("readyForJSFinalization");
  }

  #take(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(Buffer.concat(this.#chunks.splice(0)));
  }
}

class NativeRequest {
  readonly #response: NativeResponse;
  readonly #control = new AbortController();

  constructor(response: NativeResponse) {
    this.#response = response;
  }

  async start(url: string, init: NativeInit, body: Uint8Array | null): Promise<void> {
    this.#response.receive(await send(url, init, body ?? undefined, this.#control.signal));
  }

  cancel(): void {
    this.#control.abort();
  }
}

/** Sends a request of React Native's own `fetch`, and reports its whole response as a blob. */
async function sendRequest(
  method: string,
  url: string,
  id: number,
  headers: HeaderList,
  { string, base64 }: { string?: string; base64?: string },
): Promise<void> {
  const emit = (name: string, ...args: unknown[]) =>
    Object(globalThis).__rctDeviceEventEmitter.emit(name, [id, ...args]);
  const control = new AbortController();
  requests.set(id, control);
  try {
    const body = base64 ? Buffer.from(base64, "base64") : Buffer.from(string ?? "");
    const received = await send(url, { method, headers }, body, control.signal);
    const { message, url: finalUrl } = received;
    const fields = Object.fromEntries(headersOf(message));
    emit("didReceiveNetworkResponse", message.statusCode, fields, finalUrl);
    const bytes = Buffer.concat(await received.body.toArray());
    blobs.set(`${id}`, bytes);
    emit("didReceiveNetworkData", { blobId: `${id}`, offset: 0, size: bytes.length });
    emit("didCompleteNetworkResponse", null);
  } catch (error) {
    emit("didCompleteNetworkResponse", `${error}`);
  } finally {
    requests.delete(id);
  }
}

function bytesOf({ blobId, offset, size }: BlobData): Buffer {
  const bytes = blobs.get(blobId);
  if (!bytes) throw new Error("the blob was released");
  return bytes.subarray(offset, offset + size);
}

/** The native modules, by name. */
export const NATIVE_MODULES: Readonly<Record<string, object>> = {
  ExpoFetchModule: { NativeRequest, NativeResponse },
  Networking: { sendRequest, abortRequest: (id: number) => requests.get(id)?.abort() },
  BlobModule: {
    getConstants: () => ({}),
    addNetworkingHandler() {},
    createFromParts(parts: BlobPart[], id: string): void {
      const pieces = parts.map((one) =>
        one.type === "blob" ? bytesOf(one.data) : Buffer.from(one.data)
      );
      blobs.set(id, Buffer.concat(pieces));
    },
    release: (id: string) => blobs.delete(id),
  },
  FileReaderModule: {
    readAsText: (blob: BlobData) => Promise.resolve(bytesOf(blob).toString()),
    readAsDataURL: (blob: BlobData) =>
      Promise.resolve(`data:${blob.type};base64,${bytesOf(blob).toString("base64")}`),
  },
  PlatformConstants: { getConstants: () => ({}) },
};
