/** Requests that match many names or bring much JSON let other requests be handled in between. */

import assert from "node:assert/strict";
import { JSON_PART_BYTES, Pattern } from "../stream/mod.ts";
import { batchOf } from "../tests/fixtures/batch.ts";
import { givenPlane } from "../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../tests/fixtures/tokens.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { trimmed } from "./subscriptions/requests.ts";

/** A clock for which each match of a pattern takes a millisecond. */
class SlowClock extends SimClock {
  matched = 0;
  /** The most matches between two timers. */
  longest = 0;
  #atTimer = 0;

  match(): void {
    this.longest = Math.max(this.longest, ++this.matched - this.#atTimer);
  }

  override monotonicMs(): number {
    return super.monotonicMs() + this.matched;
  }

  override setTimer(delayMs: number, callback: () => void) {
    return super.setTimer(delayMs, () => {
      this.#atTimer = this.matched;
      callback();
    });
  }
}

const NAMES = Array.from({ length: 60 }, (_, at) => `demo/${at}`);
const FILE = authFileOf({
  all: { scopes: ["read", "write"], buckets: ["*"] },
  user: { streams: { "demo/*": ["read", "subscribe"] } },
});
const POLL = "live=long-poll&timeout_ms=0";
const REQUESTS: Record<string, [method: string, path: string, body?: string]> = {
  "a listing of streams": ["GET", "/demo/streams"],
  "a listing of subscriptions": ["GET", "/v1/stream/__ds/subscriptions"],
  "the search of a live read": ["GET", `/__ursula/live?pattern=demo/*/none&${POLL}`],
  "the list of a live read": [
    "POST",
    "/__ursula/live",
    `ids=first&pattern=other/*&${POLL}${NAMES.map((name) => `&stream=${name}`).join("")}`,
  ],
};

for (const [name, [method, path, body]] of Object.entries(REQUESTS)) {
  Deno.test(`${name} gives the event loop back`, async () => {
    const clock = new SlowClock();
    const node = await givenPlane({}, {}, undefined, FILE, clock);
    for (const [at, stream] of NAMES.entries()) {
      await node.ask("PUT", `/v1/stream/${stream}`, undefined, bearer("all"));
      const settings = JSON.stringify({ type: "pull-wake", streams: [stream], wake_stream: "w" });
      await node.ask("PUT", `/v1/stream/__ds/subscriptions/s${at}`, settings, bearer("all"));
    }
    const { matches } = Pattern.prototype;
    Pattern.prototype.matches = function (path) {
      clock.match();
      return matches.call(this, path);
    };
    try {
      const token = method === "POST" ? "all" : "user";
      const response = await node.ask(method, path, body, bearer(token));
      assert.equal(response.status, 200, await clock.until(response.text()));
    } finally {
      Pattern.prototype.matches = matches;
      await node.close();
    }
    assert.ok(clock.matched >= NAMES.length);
    assert.ok(clock.longest <= 10, `${clock.longest} matches in a row`);
  });
}

/** A clock for which all work is slow, and that counts how often the event loop is given back. */
class HastyClock extends SimClock {
  rests = 0;
  #looks = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + 2 * this.#looks++;
  }

  override setTimer(delayMs: number, callback: () => void) {
    if (delayMs === 0) this.rests++;
    return super.setTimer(delayMs, callback);
  }
}

const PARTS = 16;
const LARGE = `[${'{ "text": "some words" },'.repeat(PARTS * JSON_PART_BYTES / 25)}1]`;

const LARGE_WRITES = {
  "append": ["POST", "/demo/old", LARGE],
  "create": ["PUT", "/demo/new", LARGE],
  "batch": ["POST", "/demo/old/append-batch", batchOf([LARGE])],
} as const;

for (const [name, [method, path, body]] of Object.entries(LARGE_WRITES)) {
  Deno.test(`a large JSON ${name} gives the event loop back`, async () => {
    const clock = new HastyClock();
    const node = await givenPlane({}, {}, undefined, undefined, clock);
    const json = { "content-type": "application/json" };
    await node.ask("PUT", "/v1/stream/demo/old", undefined, json);
    clock.rests = 0;
    const response = await node.ask(method, path, body, json);
    assert.ok(response.ok, await clock.until(response.text()));
    assert.ok(clock.rests >= PARTS - 1, `${clock.rests} rests`);
    const last = await node.ask("GET", `${path.replace("/append-batch", "")}?offset=-1`);
    assert.ok((await clock.until(last.text())).startsWith('[{"text":"some words"},{"text"'));
    await node.close();
  });
}

Deno.test("trimmed() removes slashes at the ends, however many there are in between", () => {
  // A search for the last slashes that begins at each of these would take a quarter of an hour.
  const inner = `a${"/".repeat(1 << 20)}b`;
  assert.ok(trimmed(`//${inner}//`) === inner);
  assert.deepEqual(["", "/", "///", "a", "/a/b/"].map(trimmed), ["", "", "", "a", "a/b"]);
});
