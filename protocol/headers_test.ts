import assert from "node:assert/strict";
import * as headers from "./headers.ts";

Deno.test("header names are in lower case, and each is at most once in a list", () => {
  for (const list of [headers.EXPOSED_HEADERS, headers.ALLOWED_REQUEST_HEADERS]) {
    assert.equal(new Set(list).size, list.length);
    for (const name of list) assert.match(name, /^[a-z]+(-[a-z]+)*$/);
  }
});

Deno.test("EXPOSED_HEADERS contains all protocol headers of responses", () => {
  const requestsOnly = new Set<string>([
    headers.PRODUCER_ID,
    headers.STREAM_REPLACE,
    headers.STREAM_DISCARD_STATE,
    headers.STREAM_DELAY,
    headers.STREAM_MESSAGE_KEY,
    headers.STREAM_HELD,
    headers.STREAM_EXPECTED_OFFSET,
  ]);
  for (const name of Object.values(headers)) {
    if (typeof name !== "string" || !/^(stream|producer)-/.test(name)) continue;
    assert.equal(headers.EXPOSED_HEADERS.includes(name), !requestsOnly.has(name), name);
  }
});
