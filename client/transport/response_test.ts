import assert from "node:assert/strict";
import { JSON_STREAM } from "../../tests/client/answers.ts";
import { connect } from "./connection.ts";
import type { ServerRequest } from "./request.ts";

/** More steps than a response takes from `fetch()` to the caller. */
const MICROTASKS = 40;

/**
 * Aborts a request some microtasks after its response has begun. The body never ends. Returns whether
 * the connection is closed afterwards.
 */
async function isClosed(request: ServerRequest, status: number, steps: number): Promise<boolean> {
  const control = new AbortController();
  const aborted = Promise.withResolvers<void>();
  let isOpen = true;
  const fetch: typeof globalThis.fetch = (_, init) => {
    const body = new ReadableStream({
      start: (controller) =>
        init?.signal?.addEventListener("abort", () => {
          isOpen = false;
          controller.error(init.signal?.reason);
        }),
    });
    (async () => {
      for (let step = 0; step < steps; step++) await undefined;
      control.abort();
    })().then(aborted.resolve);
    return Promise.resolve(new Response(body, { status, headers: JSON_STREAM }));
  };
  const sent = connect("http://one", { fetch }).send("/", { ...request, signal: control.signal });
  await Promise.all([aborted.promise, sent.catch(({ name }) => assert.equal(name, "AbortError"))]);
  return !isOpen;
}

for (
  const [kind, request, status] of [
    ["a whole response", {}, 200],
    ["a live response", { streams: true }, 200],
    ["an error", {}, 503],
  ] as const
) {
  Deno.test(`an abort closes ${kind} at any moment of its arrival`, async () => {
    for (let steps = 0; steps < MICROTASKS; steps++) {
      assert.ok(await isClosed(request, status, steps), `still open after step ${steps}`);
    }
  });
}
