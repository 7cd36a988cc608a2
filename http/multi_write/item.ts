/**
 * Presents an item of a multi-write as a standalone request.
 *
 * @module
 */

import { PRODUCER_ID, type Route } from "../../protocol/mod.ts";
import { type Reply, respondError } from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import { type Item, ITEM_HEADER } from "./request.ts";

/** Headers that describe the multi-write's own body or response, so items don't inherit them. */
const NOT_INHERITED = /^(?:content-|accept|prefer$|transfer-encoding$)/;

/** The parts of a multi-write that all items inherit: the caller and the host. */
export class Envelope {
  readonly request: HttpRequest;
  /** Caches header values, because all items look up mostly the same names. */
  readonly #values = new Map<string, string | null>();

  constructor(request: HttpRequest) {
    this.request = request;
  }

  /** Returns a header that the items inherit. */
  get(name: string): string | null {
    let value = this.#values.get(name);
    if (value === undefined) {
      const isInherited = !ITEM_HEADER.test(name) && !NOT_INHERITED.test(name);
      value = isInherited ? this.request.headers.get(name) : null;
      this.#values.set(name, value);
    }
    return value;
  }
}

/** An item as an `HttpRequest`. It also implements `HttpHeaders`, which saves an allocation. */
export class ItemRequest implements HttpRequest, HttpHeaders {
  readonly method: string;
  /** The path, including the query string. */
  readonly path: string;
  readonly arrived: Uint8Array;
  readonly #headers: Item["headers"];
  readonly #envelope: Envelope;

  constructor({ method, path, headers, body }: Item, envelope: Envelope) {
    this.method = method;
    this.path = path;
    this.arrived = body;
    this.#headers = headers;
    this.#envelope = envelope;
  }

  get url(): string {
    const { url } = this.#envelope.request;
    return url.slice(0, url.indexOf("/", url.indexOf("//") + 2)) + this.path;
  }

  get headers(): HttpHeaders {
    return this;
  }

  get signal(): AbortSignal {
    return this.#envelope.request.signal;
  }

  get body(): HttpRequest["body"] {
    return ReadableStream.from([this.arrived.slice()]);
  }

  bytes(): Promise<Uint8Array<ArrayBuffer>> {
    return Promise.resolve(this.arrived as Uint8Array<ArrayBuffer>);
  }

  get(name: string): string | null {
    if (name === "content-length") return String(this.arrived.length);
    return this.#headers[name] ?? this.#envelope.get(name);
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  keys(): ReturnType<HttpHeaders["keys"]> {
    const inherited = this.#envelope.request.headers.keys();
    const names = new Set([...Object.keys(this.#headers), "content-length", ...inherited]);
    return names.values().filter((name) => this.has(name));
  }
}

/**
 * Returns an error for an item whose response could be large or stay open.
 * Returns undefined if the item is allowed.
 */
export function refuseItem(
  { method, headers }: HttpRequest,
  { pattern }: Route,
): Reply | undefined {
  if (pattern === "/{bucket}/{stream}") return undefined;
  if (pattern === "/{bucket}/{stream}/later" && method === "POST") return undefined;
  const isBatch = pattern === "/{bucket}/{stream}/append-batch" && method === "POST";
  if (isBatch && headers.has(PRODUCER_ID)) return undefined;
  const message = "the path of an item must be that of a stream, of its scheduled messages, or " +
    "of a batch with a producer: send this request by itself";
  return respondError("bad_request", {}, { message });
}
