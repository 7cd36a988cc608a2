/**
 * What `fetch()` adds to a request handler: abort signals, redirects and the response's URL.
 *
 * @module
 */

import { setImmediate } from "node:timers/promises";

/** A server in this thread. */
export interface LocalServer {
  readonly respond: (request: Request) => Promise<Response>;
  /** The base of the URLs in responses. Its path isn't part of the server's routes. */
  readonly publicUrl: string | undefined;
}

/** Like `fetch()`, but every request goes to `server`, whatever its host. */
export async function fetchLocally(
  server: LocalServer,
  input: Request | string | URL,
  init: RequestInit | undefined,
): Promise<Response> {
  const request = new Request(input, init);
  // Callers expect a decoded body.
  request.headers.delete("accept-encoding");
  let url = request.url.replace(/#.*/, "");
  let response = await send(server, request, url);
  // The server only redirects reads, and only once: to a snapshot or to the start of a stream.
  const location = response.status === 307 ? response.headers.get("location") : null;
  const redirected = location !== null && request.redirect !== "manual";
  if (redirected) {
    await response.body?.cancel();
    if (request.redirect === "error") throw new TypeError("unexpected redirect");
    url = new URL(location, url).href;
    response = await send(server, request, url);
  }
  const { status, headers, body } = response;
  return Object.defineProperties(
    new Response(body && abortable(body, request), { status, headers }),
    { url: { value: url }, redirected: { value: redirected } },
  );
}

/** Sends `request` to `url`. Rejects as soon as it is aborted. */
async function send(server: LocalServer, request: Request, url: string): Promise<Response> {
  const { signal } = request;
  // A read from memory needs no I/O, so a client that polls would starve the event loop.
  await setImmediate();
  signal.throwIfAborted();
  const route = withoutPrefix(url, server.publicUrl);
  const responding = server.respond(route === request.url ? request : new Request(route, request));
  return await new Promise((resolve, reject) => {
    const abort = (): void => {
      reject(signal.reason);
      responding.then(({ body }) => body?.cancel()).catch(() => {});
    };
    signal.addEventListener("abort", abort);
    responding.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

function withoutPrefix(url: string, publicUrl: string | undefined): string {
  if (publicUrl === undefined) return url;
  const { origin, pathname } = new URL(publicUrl);
  const base = origin + pathname.replace(/\/+$/, "");
  return url.startsWith(`${base}/`) ? origin + url.slice(base.length) : url;
}

/**
 * Returns a copy of `body` that fails when `request` is aborted. It holds on to the request, because
 * on Node, the signal of a garbage-collected request never fires.
 */
function abortable(body: ReadableStream<Uint8Array>, request: Request): ReadableStream<Uint8Array> {
  const reader = body.getReader();
  let abort: () => void;
  const release = (): void => request.signal.removeEventListener("abort", abort);
  reader.closed.then(release, release);
  return new ReadableStream(
    {
      start(controller) {
        abort = () => {
          controller.error(request.signal.reason);
          reader.cancel().catch(() => {});
        };
        if (request.signal.aborted) abort();
        else request.signal.addEventListener("abort", abort);
      },
      async pull(controller) {
        const { done, value } = await reader.read();
        if (done) controller.close();
        // The caller may modify its bytes, and these can be the server's own memory.
        else controller.enqueue(new Uint8Array(value));
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}
