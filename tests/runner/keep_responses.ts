/**
 * Keeps the responses of `fetch()` until the next test begins. Stages with leak checks load this first.
 *
 * The garbage collector closes the body of a response that nobody has read. Without this module, a
 * test with such a leak would only fail if the collector happens not to run before its end.
 *
 * @module
 */

import { withHttp1 } from "../../client/transport/http1.ts";

// The client's pool lasts as long as the process, so it would be a leak of the first test to use it.
withHttp1({});

const { fetch } = globalThis;
const kept = new Set<Response>();

globalThis.fetch = async (input, init) => {
  const response = await fetch(input, init);
  kept.add(response);
  return response;
};

Deno.test.beforeEach(() => kept.clear());
