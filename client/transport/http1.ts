/**
 * Keeps the `fetch` of Node and Deno on HTTP/1.1. With HTTP/2, an aborted request leaves its
 * connection open, so if that has silently died, each retry would wait on it again.
 *
 * @module
 */

/** Shorter than the timeout of an attempt, so that its retry doesn't take another dead connection. */
const IDLE_MS = 4_000;
/** Where Node's `fetch` finds its connections. */
const DISPATCHER = Symbol.for("undici.globalDispatcher.2");
const LEGACY_DISPATCHER = Symbol.for("undici.globalDispatcher.1");

const runtime = Object(globalThis);

/** Passes requests on to the global dispatcher, which has the program's proxy, CAs or mocks. */
const dispatcher = {
  get isMockActive(): unknown {
    return runtime[DISPATCHER].isMockActive;
  },
  dispatch(options: object, handler: object): boolean {
    // The `fetch` of an older Node or undici has handlers that only the legacy one accepts.
    const name = "onRequestStart" in handler ? DISPATCHER : LEGACY_DISPATCHER;
    return runtime[name].dispatch({ ...options, allowH2: false }, handler);
  },
};

/** Created at the first request, because it reads the proxy variables only once. */
let client: unknown;

/** Adds what the global `fetch` needs for HTTP/1.1. Other runtimes get `init` as it is. */
export function withHttp1(init: RequestInit): RequestInit {
  const options = optionsForHttp1();
  return options ? { ...options, ...init } : init;
}

function optionsForHttp1(): object | undefined {
  const { Deno: deno, process } = runtime;
  if (deno) {
    client ??= deno.createHttpClient?.({ http2: false, poolIdleTimeout: IDLE_MS });
    return client ? { client } : undefined;
  }
  // Node creates its dispatcher when a global such as `Headers` is first used. Jest hides it.
  const hasDispatcher = process?.versions?.undici && runtime.Headers && runtime[DISPATCHER];
  return hasDispatcher ? { dispatcher } : undefined;
}
