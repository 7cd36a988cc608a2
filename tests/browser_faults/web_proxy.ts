/**
 * An HTTP proxy like nginx, a CDN or a development server. It caches, compresses and delays
 * everything that the headers of a response allow.
 *
 * @module
 */

/** A cached response. */
interface Stored {
  readonly status: number;
  headers: Headers;
  readonly body: Uint8Array<ArrayBuffer> | null;
  /** The request's headers in `Vary`. */
  readonly varied: ReadonlyMap<string, string | null>;
  atMs: number;
}

/** Statuses that can be cached by default (RFC 9110, 15.1). */
const KEPT = [200, 203, 204, 300, 301, 308, 404, 405, 410, 414, 501];
const BODILESS = [204, 205, 304];
/** Headers for a single connection (RFC 9110, 7.6.1), and those that the proxy sets itself. */
const OWN = /^(connection|keep-alive|transfer-encoding|te|upgrade|host|accept-encoding)$/i;
/** How long a request waits for the same request of another client, like in nginx. */
const SHARE_MS_MAX = 5_000;

export class WebProxy implements AsyncDisposable {
  readonly address: { readonly hostname: string; readonly port: number };
  readonly #target: () => string;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  readonly #stored = new Map<string, Stored[]>();
  readonly #asked = new Map<string, Promise<unknown>>();
  readonly #end = new AbortController();
  /** Number of cached responses that were used. */
  hits = 0;

  private constructor(target: () => string) {
    this.#target = target;
    const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
    this.#server = Deno.serve(options, (request) => this.#answer(request));
    this.address = this.#server.addr;
  }

  /** Listens on a free port. `target` returns the URL of a server for every request. */
  static open(target: () => string): WebProxy {
    return new WebProxy(target);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort();
    await this.#server.shutdown();
  }

  async #answer(request: Request): Promise<Response> {
    const { pathname, search } = new URL(request.url);
    const path = pathname + search;
    try {
      const response = request.method === "GET"
        ? await this.#read(path, request)
        : await this.#forward(path, request, await request.arrayBuffer());
      const isWrite = !/^(GET|HEAD|OPTIONS)$/.test(request.method);
      if (isWrite && response.status < 400) this.#stored.delete(path);
      return await passOn(request, response);
    } catch (reason) {
      if (this.#end.signal.aborted || request.signal.aborted) return new Response(null);
      return new Response(`<html>502 Bad Gateway: ${reason}</html>`, {
        status: 502,
        headers: { "content-type": "text/html" },
      });
    }
  }

  /** Uses the cache as long as allowed, even if the request doesn't want that (RFC 9111, 5.2.1). */
  async #read(path: string, request: Request): Promise<Response> {
    let stored = this.#find(path, request);
    if (!stored && this.#asked.has(path)) {
      const late = new Promise((resolve) => setTimeout(resolve, SHARE_MS_MAX));
      await Promise.race([this.#asked.get(path), late]);
      stored = this.#find(path, request);
    }
    if (stored && isFresh(stored)) return this.#again(stored, request);
    const asked = Promise.withResolvers<void>();
    this.#asked.set(path, asked.promise);
    const done = () => {
      asked.resolve();
      if (this.#asked.get(path) === asked.promise) this.#asked.delete(path);
    };
    try {
      const etag = stored?.headers.get("etag");
      const response = await this.#forward(path, request, null, etag ?? undefined);
      if (response.status === 304 && stored && etag) {
        for (const [name, value] of response.headers) stored.headers.set(name, value);
        stored.atMs = Date.now();
        return this.#again(stored, request);
      }
      if (!mayKeep(request, response)) return response;
      const body = BODILESS.includes(response.status)
        ? null
        : new Uint8Array(await response.arrayBuffer());
      this.#keep(path, request, response, body);
      return new Response(body, response);
    } finally {
      done();
    }
  }

  #find(path: string, request: Request): Stored | undefined {
    return this.#stored.get(path)?.find(({ varied }) =>
      varied.entries().every(([name, value]) => request.headers.get(name) === value)
    );
  }

  #keep(
    path: string,
    request: Request,
    response: Response,
    body: Uint8Array<ArrayBuffer> | null,
  ): void {
    const names = (response.headers.get("vary") ?? "").split(",").map((name) => name.trim());
    const varied = new Map(names.filter(Boolean).map((name) => [name, request.headers.get(name)]));
    const others = (this.#stored.get(path) ?? []).filter((other) =>
      other !== this.#find(path, request)
    );
    const headers = new Headers(response.headers);
    const stored = { status: response.status, headers, body, varied, atMs: Date.now() };
    this.#stored.set(path, [stored, ...others]);
  }

  #again(stored: Stored, request: Request): Response {
    this.hits++;
    const headers = new Headers(stored.headers);
    headers.set("age", String(Math.floor((Date.now() - stored.atMs) / 1000)));
    const etag = headers.get("etag")?.replace(/^W\//, "");
    const isKnown = etag && request.headers.get("if-none-match")?.includes(etag);
    return isKnown
      ? new Response(null, { status: 304, headers })
      : new Response(stored.body, { status: stored.status, headers });
  }

  async #forward(
    path: string,
    request: Request,
    body: ArrayBuffer | null,
    etag?: string,
  ): Promise<Response> {
    const headers = new Headers([...request.headers].filter(([name]) => !OWN.test(name)));
    headers.set("accept-encoding", "identity");
    headers.set("via", "1.1 proxy");
    if (etag) headers.set("if-none-match", etag);
    return await fetch(this.#target() + path, {
      method: request.method,
      headers,
      body: body?.byteLength ? body : null,
      redirect: "manual",
      signal: AbortSignal.any([request.signal, this.#end.signal]),
    });
  }
}

function directive({ headers }: { headers: Headers }, name: string): string | undefined {
  const found = new RegExp(`(?:^|[\\s,])${name}(?:=(\\d+))?(?=[\\s,]|$)`, "i")
    .exec(headers.get("cache-control") ?? "");
  return found ? found[1] ?? "" : undefined;
}

/** Whether a shared cache can store the response (RFC 9111, 3), and it is useful. */
function mayKeep(request: Request, response: Response): boolean {
  if (!KEPT.includes(response.status) || response.headers.get("vary") === "*") return false;
  if (directive(response, "no-store") !== undefined) return false;
  if (directive(response, "private") !== undefined) return false;
  if (request.headers.has("authorization") && directive(response, "public") === undefined) {
    return false;
  }
  return directive(response, "no-cache") === undefined || response.headers.has("etag");
}

/** Without an age, a cache can choose one (RFC 9111, 4.2.2). This one never expires. */
function isFresh(stored: Stored): boolean {
  if (directive(stored, "no-cache") !== undefined) return false;
  const ageMax = directive(stored, "s-maxage") ?? directive(stored, "max-age");
  const staleMax = Number(directive(stored, "stale-while-revalidate") ?? 0);
  return !ageMax || Date.now() - stored.atMs < 1000 * (Number(ageMax) + staleMax);
}

/** Compresses the response if allowed, and waits until it is complete, unless this is forbidden. */
async function passOn(request: Request, response: Response): Promise<Response> {
  const headers = new Headers([...response.headers].filter(([name]) => !OWN.test(name)));
  const { status } = response;
  if (!response.body || BODILESS.includes(status)) return new Response(null, { status, headers });
  let body: ReadableStream<Uint8Array<ArrayBuffer>> = response.body;
  const mayChange = directive(response, "no-transform") === undefined &&
    !headers.has("content-encoding");
  if (mayChange && /gzip/.test(request.headers.get("accept-encoding") ?? "")) {
    body = body.pipeThrough(new CompressionStream("gzip"));
    headers.set("content-encoding", "gzip");
    headers.append("vary", "accept-encoding");
    headers.delete("content-length");
    const etag = headers.get("etag");
    if (etag && !etag.startsWith("W/")) headers.set("etag", `W/${etag}`);
  }
  // nginx doesn't forward this header.
  const isHeld = headers.get("x-accel-buffering") !== "no";
  headers.delete("x-accel-buffering");
  return new Response(isHeld ? await new Response(body).arrayBuffer() : body, { status, headers });
}
