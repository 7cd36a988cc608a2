import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  EMPTY_QUERY,
  parseLast,
  parseLimit,
  parseLive,
  parseMaxBytes,
  parseQuery,
  parseSince,
  parseTimeoutMs,
} from "./query.ts";

Deno.test("parseQuery() reads all known parameters", () => {
  const search = "?offset=-1&live=sse&cursor=9&timeout_ms=5&max_bytes=6&incarnation=i&prefix=p" +
    "&after=a&limit=7&last=8&lastEventId=e&until=9&since=1m&snapshot_every=8&trim=true&input=a/b&awareness=w" +
    "&key=k&id=d&from=3&folder=f&deleted=1";
  assert.deepEqual(
    { ...Object(parseQuery(search)) },
    {
      offset: "-1",
      live: "sse",
      cursor: "9",
      timeoutMs: "5",
      maxBytes: "6",
      incarnation: "i",
      offsetIncarnation: undefined,
      token: undefined,
      prefix: "p",
      after: "a",
      limit: "7",
      last: "8",
      lastEventId: "e",
      until: "9",
      since: "1m",
      snapshotEvery: "8",
      trim: "true",
      input: "a/b",
      awareness: "w",
      key: "k",
      id: "d",
      from: "3",
      folder: "f",
      deleted: "1",
    },
  );
});

Deno.test("parseQuery() ignores unknown and empty parameters", () => {
  assert.equal(parseQuery(""), EMPTY_QUERY);
  assert.equal(parseQuery("?"), EMPTY_QUERY);
  assert.deepEqual(parseQuery("?&&x=1&y&=z"), EMPTY_QUERY);
});

Deno.test("parseQuery() distinguishes empty and missing values", () => {
  assert.deepEqual(parseQuery("?offset="), { ...EMPTY_QUERY, offset: "" });
  assert.deepEqual(parseQuery("offset"), { ...EMPTY_QUERY, offset: "" });
});

Deno.test("parseQuery() also accepts max-bytes", () => {
  assert.deepEqual(parseQuery("?max-bytes=10"), { ...EMPTY_QUERY, maxBytes: "10" });
});

Deno.test("parseQuery() refuses a repeated offset, and uses the first of other repeated parameters", () => {
  assert.equal(parseQuery("?offset=1&offset=1"), "repeated_parameter");
  assert.equal(parseQuery("?offset=1&%6Fffset=2"), "repeated_parameter");
  assert.deepEqual(parseQuery("?limit=1&limit=2"), { ...EMPTY_QUERY, limit: "1" });
});

Deno.test("parseQuery() refuses broken encodings", () => {
  for (const search of ["?offset=%", "?a=%ff", "?%zz=1"]) {
    assert.equal(parseQuery(search), "invalid_query", search);
  }
});

Deno.test("parseQuery() reads what URLSearchParams writes", async () => {
  const text = fc.string({ unit: "grapheme", maxLength: 12 });
  await fc.assert(fc.property(text, text, (prefix, after) => {
    const search = new URLSearchParams({ after, other: "x", prefix }).toString();
    assert.deepEqual(parseQuery(search), { ...EMPTY_QUERY, prefix, after });
  }));
});

Deno.test("parseLive() only accepts long-poll and sse", () => {
  assert.equal(parseLive("long-poll"), "long-poll");
  assert.equal(parseLive("sse"), "sse");
  for (const text of ["", "SSE", "longpoll", "true"]) assert.equal(parseLive(text), undefined);
});

Deno.test("parseSince() accepts times and durations", () => {
  const rows = [["90s", 90_000], ["10m", 600_000], ["2h", 7_200_000], ["7d", 604_800_000]] as const;
  for (const [text, ms] of rows) assert.deepEqual(parseSince(text), { ms, isAgo: true });
  assert.deepEqual(parseSince("1970-01-01T00:00:01Z"), { ms: 1_000, isAgo: false });
  assert.deepEqual(parseSince("1969-12-31T00:00:00Z"), { ms: 0, isAgo: false });
  for (const text of ["", "5", "m", "-5m", "10M", "1y", "2030-01-31"]) {
    assert.equal(parseSince(text), undefined, text);
  }
});

Deno.test("parseTimeoutMs(), parseMaxBytes(), parseLast() and parseLimit() check their limits", () => {
  assert.deepEqual(["0", "60000", "60001", "x"].map(parseTimeoutMs), [
    0,
    60000,
    undefined,
    undefined,
  ]);
  assert.deepEqual(["0", "1", "-1"].map(parseMaxBytes), [undefined, 1, undefined]);
  assert.deepEqual(["0", "1", "-1", ""].map(parseLast), [undefined, 1, undefined, undefined]);
  assert.deepEqual(["0", "1", "1000", "1001"].map(parseLimit), [undefined, 1, 1000, undefined]);
});

Deno.test("parseQuery() doesn't search the whole query for the value of each parameter", () => {
  const search = `${"a&".repeat(1_000)}live&limit=5`;
  const { indexOf } = String.prototype;
  let passed = 0;
  String.prototype.indexOf = function (text, from = 0) {
    const at = indexOf.call(this, text, from);
    passed += (at < 0 ? this.length : at) - from;
    return at;
  };
  try {
    assert.deepEqual(parseQuery(search), { ...EMPTY_QUERY, live: "", limit: "5" });
  } finally {
    String.prototype.indexOf = indexOf;
  }
  assert.ok(passed <= 2 * search.length, `${passed} characters`);
});
