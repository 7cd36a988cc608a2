import type { HttpHeaders, HttpRequest } from "../request.ts";
import { ReadHeaders } from "./read_headers.ts";

/**
 * The headers of a request that may have to wait. Deno keeps the lists from which it has iterated
 * over them, about 1 KiB, for as long as the request. Asking for single ones builds none.
 */
class AskedHeaders implements HttpHeaders {
  readonly #headers: Headers;

  constructor(headers: Headers) {
    this.#headers = headers;
  }

  get(name: string): string | null {
    return this.#headers.get(name);
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  keys(): ReturnType<HttpHeaders["keys"]> {
    return this.#headers.keys();
  }
}

/**
 * A request on Deno, with its headers read once. Each `Headers.get()` would validate its name, and
 * compare it with all others. Deno joins repeated headers, and leaves out an empty first value.
 */
export class DenoRequest implements HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: HttpHeaders;
  readonly sharesWindow?: true;
  arrived: HttpRequest["arrived"];
  readonly #request: Request;

  constructor(request: Request, mayWait = false) {
    this.#request = request;
    this.method = request.method;
    this.url = request.url;
    this.headers = mayWait
      ? new AskedHeaders(request.headers)
      : new ReadHeaders(new Map(request.headers));
    // Deno doesn't tell the version, but requests of HTTP/2 have no `Host`.
    if (this.method !== "GET" && !this.headers.has("host")) this.sharesWindow = true;
  }

  get body(): Request["body"] {
    return this.#request.body;
  }

  get signal(): AbortSignal {
    return this.#request.signal;
  }

  bytes(): ReturnType<Request["bytes"]> {
    return this.#request.bytes();
  }
}
