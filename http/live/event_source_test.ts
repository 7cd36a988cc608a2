/** Behaves like a browser's `EventSource` (HTML, 9.2), which always reconnects to the same URL. */

import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";

const TEXT = { "content-type": "text/plain" };
/** What browsers send. */
const BROWSER = {
  accept: "text/event-stream",
  "cache-control": "no-cache",
  "user-agent": "Mozilla/5.0 (X11; Linux x86_64)",
};

/** A browser tab that follows a URL. */
class Tab {
  /** Data of events, and unusual fields of `control` events. */
  readonly seen: string[] = [];
  id = "";
  retryMs = 3_000;
  isOpen = true;
  /** Number of events that only show that the connection works. */
  signs = 0;
  readonly #given: GivenPlane;
  readonly #path: string;
  readonly #isPolyfill: boolean;

  /** @param isPolyfill whether it resumes with `?lastEventId=` instead of the header */
  constructor(given: GivenPlane, path: string, isPolyfill = false) {
    this.#isPolyfill = isPolyfill;
    this.#given = given;
    this.#path = path;
  }

  /** Reads a response to its end. */
  async connect(): Promise<string[]> {
    assert.ok(this.isOpen, "it has given up");
    const { ask, clock } = this.#given;
    const last: Record<string, string> = this.id === "" ? {} : { "last-event-id": this.id };
    const response = this.#isPolyfill
      ? await ask(
        "GET",
        `${this.#path}&lastEventId=${encodeURIComponent(this.id)}`,
        undefined,
        BROWSER,
      )
      : await ask("GET", this.#path, undefined, { ...BROWSER, ...last });
    this.isOpen = response.status === 200 &&
      response.headers.get("content-type") === "text/event-stream";
    const text = await clock.until(response.text(), 70_000);
    const before = this.seen.length;
    if (this.isOpen) text.split("\n\n").forEach((event) => this.#receive(event));
    return this.seen.slice(before);
  }

  #receive(event: string): void {
    const fields = new Map(
      event.split("\n").map((line): [string, string] => {
        const colon = line.indexOf(":");
        return [line.slice(0, colon), line.slice(colon + 1).replace(/^ /, "")];
      }),
    );
    this.retryMs = Number(fields.get("retry") ?? this.retryMs);
    const data = fields.get("data");
    if (data === undefined) return;
    this.id = fields.get("id") ?? this.id;
    if (fields.get("event") === "alive") return void this.signs++;
    if (fields.get("event") === "data") return void this.seen.push(data);
    const { error, streamRecreated, streamClosed } = JSON.parse(data);
    if (streamRecreated) this.seen.push("recreated");
    if (streamClosed) this.seen.push("closed");
    if (error) this.seen.push(`${error.status} ${error.code}`);
  }
}

const S = "/v1/stream/a";

Deno.test("an EventSource gets each message once, and stops at the end of a closed stream", async () => {
  for (const offset of ["-1", "now"]) {
    const given = await givenPlane();
    await given.ask("PUT", S, "one", TEXT);
    const tab = new Tab(given, `${S}?offset=${offset}&live=sse`);
    assert.deepEqual(await tab.connect(), offset === "now" ? [] : ["one"]);
    assert.equal(parseInt(tab.id), 3);
    await given.ask("POST", S, "two", TEXT);
    assert.deepEqual(await tab.connect(), ["two"]);
    await given.ask("POST", S, "end", TEXT);
    assert.deepEqual(await tab.connect(), ["end"]);
    await given.ask("POST", S, undefined, { "stream-closed": "true" });
    assert.deepEqual(await tab.connect(), ["closed"], "it hears of it, although it has all");
    await tab.connect();
    assert.equal(tab.isOpen, false);
    const old = await given.ask("GET", `${S}?offset=0&live=sse`, undefined, {
      "last-event-id": "00000000000000000009",
    });
    assert.equal(old.status, 204, "a plain offset");
    await given.close();
  }
});

Deno.test("an EventSource gets a recreated stream from its start", async () => {
  const given = await givenPlane();
  await given.ask("PUT", S, "a long text", TEXT);
  const tab = new Tab(given, `${S}?offset=-1&live=sse`);
  await tab.connect();
  await given.ask("DELETE", S);
  assert.deepEqual(await tab.connect(), ["404 stream_not_found"]);
  assert.deepEqual(await tab.connect(), ["404 stream_not_found"]);
  await given.ask("PUT", S, "new", TEXT);
  assert.deepEqual(await tab.connect(), ["recreated", "new"]);
  await given.ask("POST", S, "er", TEXT);
  assert.deepEqual(await tab.connect(), ["er"]);
  const kept = new Tab(given, `${S}?offset=${tab.id}&live=sse`);
  await given.ask("DELETE", S);
  await given.ask("PUT", S, "third", TEXT);
  assert.deepEqual(await kept.connect(), ["recreated", "third"], "an id that a page has kept");
  await given.close();
});

Deno.test("an EventSource can tell a quiet stream from a dead connection", async () => {
  const given = await givenPlane();
  await given.ask("PUT", S, "a", TEXT);
  const tab = new Tab(given, `${S}?offset=-1&live=sse`);
  await tab.connect();
  assert.equal(tab.signs, 3, "in a minute");
  await given.close();
});

Deno.test("an EventSource that waits for a stream gets all of its messages", async () => {
  for (const [offset, first] of [["-1", []], ["now", []], ["7", ["recreated"]]] as const) {
    const given = await givenPlane();
    const tab = new Tab(given, `${S}?offset=${offset}&live=sse`);
    assert.deepEqual(await tab.connect(), ["404 stream_not_found"]);
    await given.ask("PUT", S, "all of it", TEXT);
    assert.deepEqual(await tab.connect(), [...first, "all of it"], offset);
    await given.close();
  }
});

Deno.test("an EventSource learns why it can't continue, and then stops", async () => {
  const given = await givenPlane();
  await given.ask("PUT", "/demo", undefined);
  await given.ask("PUT", "/demo/a", "[1,2]", { "content-type": "application/json" });
  await given.ask("PUT", "/demo/a/snapshot/4", "3", { "content-type": "application/json" });
  const head = await given.ask("HEAD", "/demo/a");
  const incarnation = head.headers.get("stream-incarnation");
  const rows = [
    ["offset=2", "410 offset_trimmed"],
    [`offset=2~${incarnation}`, "410 offset_trimmed"],
    ["offset=99", "400 offset_beyond_tail"],
    [`offset=99~${incarnation}`, "400 offset_beyond_tail"],
    ["offset=x%0Adata:y", "400 invalid_offset"],
    ["cursor=1", "400 offset_required"],
    ["offset=-1&incarnation=other", "412 incarnation_mismatch"],
  ];
  for (const [query, error] of rows) {
    const tab = new Tab(given, `/demo/a?${query}&live=sse`);
    assert.deepEqual(await tab.connect(), [error]);
    await tab.connect();
    assert.equal(tab.isOpen, false, query);
  }
  await given.close();
});

Deno.test("an EventSource continues once it has access", async () => {
  const given = await givenPlane({}, {}, undefined, `{"tokens":[]}`);
  const tab = new Tab(given, `${S}?offset=-1&live=sse`);
  assert.deepEqual(await tab.connect(), ["401 unauthorized"]);
  await tab.connect();
  assert.equal(tab.isOpen, false);
  await given.close();
});

Deno.test("an EventSource reconnects while the node can't respond", async () => {
  const given = await givenPlane({ liveReadersMax: 0 });
  await given.ask("PUT", S, "one", TEXT);
  const tab = new Tab(given, `${S}?offset=-1&live=sse`);
  assert.deepEqual(await tab.connect(), ["503 overloaded"]);
  assert.deepEqual(await tab.connect(), ["503 overloaded"]);
  const back = { "last-event-id": "3" };
  const other = await given.ask("GET", `${S}?offset=-1&live=sse`, undefined, back);
  assert.deepEqual([other.status, await other.text()], [200, ":\n\n"], "other clients that return");
  const polled = await given.ask("GET", `${S}?offset=3&live=long-poll`, undefined, back);
  assert.equal(polled.status, 503);
  await given.close();
});

Deno.test("an EventSource only waits before it reconnects if there was a failure", async () => {
  const given = await givenPlane();
  await given.ask("PUT", S, "one", TEXT);
  const tab = new Tab(given, `${S}?offset=-1&live=sse`);
  await tab.connect();
  assert.ok(tab.retryMs <= 100, `${tab.retryMs}`);
  const ended = new Tab(given, `${S}?offset=-1&live=sse`);
  const response = ended.connect();
  await given.ask("DELETE", S);
  await response;
  assert.ok(ended.retryMs >= 1_000, `${ended.retryMs}`);
  await given.close();
});

Deno.test("clients that see statuses get them", async () => {
  const { ask, close } = await givenPlane();
  const accept = "text/event-stream";
  const rows: Record<string, string>[] = [
    {},
    { accept },
    { accept, "last-event-id": "5~f.0.1" },
    { accept, "user-agent": BROWSER["user-agent"], "sec-fetch-mode": "cors" },
    { accept, "user-agent": "Deno/2.9.6", "accept-language": "*" },
    { accept, "user-agent": "Python", "cache-control": "no-cache" },
    { ...BROWSER, accept: "*/*" },
  ];
  for (const headers of rows) {
    const response = await ask("GET", `${S}?offset=-1&live=sse`, undefined, headers);
    assert.equal(response.status, 404, JSON.stringify(headers));
    assert.equal((await response.json()).error.code, "stream_not_found");
  }
  await close();
});

for (
  const path of [
    `${S}?offset=-1`,
    `${S}?offset=now`,
    `${S}?last=1`,
    `${S}?offset=wrong`,
    "/__ursula/live?stream=a",
  ]
) {
  Deno.test(`a polyfill sees the same as an EventSource at ${path}`, async () => {
    const given = await givenPlane();
    const native = new Tab(given, `${path}&live=sse`);
    const polyfill = new Tab(given, `${path}&live=sse`, true);
    const close = () => given.ask("POST", S, undefined, { "stream-closed": "true" });
    const steps = [
      () => given.ask("PUT", S, "one", TEXT),
      () => given.ask("POST", S, "two", TEXT),
      () => given.ask("DELETE", S),
      () => given.ask("PUT", S, "new", TEXT),
      ...[close, close],
    ];
    for (const step of steps) {
      await step();
      if (native.isOpen) assert.deepEqual(await polyfill.connect(), await native.connect());
    }
    assert.deepEqual([native.isOpen, polyfill.isOpen], [false, false]);
    await given.close();
  });
}

Deno.test("lastEventId yields to the header, and can't add events to a response", async () => {
  const given = await givenPlane();
  await given.ask("PUT", S, "abc", TEXT);
  const tab = new Tab(given, `${S}?live=sse&lastEventId=1`);
  assert.deepEqual([await tab.connect(), await tab.connect()], [["bc"], []]);
  const forged = encodeURIComponent("x\nevent: data\ndata:forged\n\n");
  const seen = await new Tab(given, `${S}?live=sse&lastEventId=${forged}`).connect();
  assert.deepEqual(seen, ["400 invalid_offset"]);
  await given.close();
});

Deno.test("live=false is an ordinary read", async () => {
  const given = await givenPlane();
  await given.ask("PUT", S, "abc", TEXT);
  for (const [query, text] of [["live=false", "abc"], ["live=False&offset=3", ""]]) {
    const response = await given.ask("GET", `${S}?${query}`);
    assert.deepEqual([response.status, await response.text()], [200, text]);
  }
  await given.close();
});
