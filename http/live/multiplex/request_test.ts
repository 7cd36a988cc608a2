import assert from "node:assert/strict";
import { Pattern } from "../../../stream/mod.ts";
import { givenPlane } from "../../../tests/fixtures/plane.ts";

/** Sends a body to `/__ursula/live`. Returns the outcome, and how often a pattern was matched. */
async function ask(body: string): Promise<{ outcome: string; matched: number }> {
  const node = await givenPlane({ liveReadersMax: 20_000 });
  const { matches } = Pattern.prototype;
  let matched = 0;
  Pattern.prototype.matches = function (path) {
    matched++;
    return matches.call(this, path);
  };
  try {
    const response = await node.ask("POST", "/__ursula/live", body);
    if (!response.ok) return { outcome: (await response.json()).error.message, matched };
    await response.body?.cancel();
    return { outcome: "ok", matched };
  } finally {
    Pattern.prototype.matches = matches;
    await node.close();
  }
}

Deno.test("a live read that is too large is refused before any pattern is matched", async () => {
  const start = "ids=first&pattern=demo/*&stream=demo/a";
  const rows: [body: string, message: RegExp][] = [
    [`${start}&pattern=demo/${"**/".repeat(340)}x`, /up to 1024 characters/],
    [start + "&stream=demo/a".repeat(11_000), /there are 11001 streams/],
    [start + "&stream=demo/a//typing".repeat(1_001), /there are 1002 streams/],
    [start + "&x".repeat(25_000), /up to 25000 parameters/],
    [`${start}&stream=demo/a//${"x".repeat(257)}`, /up to 256 bytes/],
    [`${start}&id=${"_".repeat(600_000)}`, /id is too long/],
  ];
  for (const [body, message] of rows) {
    const { outcome, matched } = await ask(body);
    assert.match(outcome, message);
    assert.equal(matched, 0, outcome);
  }
});

Deno.test("a live read can have the longest pattern, and the most streams with offsets", async () => {
  const streams = (bucket: string, length: number) =>
    Array.from({ length }, (_, at) => `&stream=${bucket}/${at}&from=-1`).join("");
  const patterns = `ids=first&pattern=demo/*&pattern=demo/${"x".repeat(1_019)}`;
  const { outcome } = await ask(patterns + streams("demo", 10_000) + streams("other", 1_000));
  assert.equal(outcome, "ok");
});

Deno.test("a live read with several errors is refused for the first that is checked", async () => {
  const rows: [body: string, message: RegExp][] = [
    [`live=x&id=${"_".repeat(600_000)}`, /id is too long/],
    ["stream=&timeout_ms=x&live=x", /^live/],
    ["stream=&timeout_ms=x", /^timeout_ms/],
    ["stream=&pattern=x", /stream is not valid/],
    ["pattern=x&stream=", /pattern is not valid/],
    ["from=x", /offset is not valid/],
    ["from=-1", /send stream first/],
    ["stream=demo/a//typing&from=x&pattern=x", /pattern is not valid/],
    ["stream=demo/a&".repeat(1_001) + "pattern=x", /pattern is not valid/],
  ];
  for (const [body, message] of rows) assert.match((await ask(body)).outcome, message);
});
