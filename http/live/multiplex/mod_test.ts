import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type GivenPlane, givenPlane } from "../../../tests/fixtures/plane.ts";
import { isLong } from "../../../tests/long.ts";

const STREAMS = 4;
const RUNS = isLong ? 200 : 8;
/** Longer than a response lasts, and than a missing stream is looked for. */
const SETTLE_MS = 130_000;
const JSON_TYPE = { "content-type": "application/json" };

/** What happens to a stream. */
type Deed = readonly [
  what: "append" | "long" | "delete" | "close" | "snapshot",
  stream: number,
  afterMs: number,
];

/** All messages of a stream are `[life, number]`, so that readers notice what they miss. */
interface Written {
  life: number;
  count: number;
  exists: boolean;
  closed: boolean;
}

const nameOf = (stream: number) => `many/s${stream}`;

/** Changes streams, and knows what is in them. */
class Writer {
  readonly node: GivenPlane;
  readonly streams: Written[] = Array.from({ length: STREAMS }, () => {
    return { life: 0, count: 0, exists: false, closed: false };
  });

  constructor(node: GivenPlane) {
    this.node = node;
  }

  async do([what, at, afterMs]: Deed): Promise<void> {
    const stream = this.streams[at] as Written;
    const path = `/v1/stream/${nameOf(at)}`;
    const ask = async (method: string, path: string, body?: string, headers = {}) => {
      const response = await this.node.ask(method, path, body, { ...JSON_TYPE, ...headers });
      assert.ok(response.ok, `${method} ${path}: ${await response.text()}`);
      return response;
    };
    if (!stream.exists) {
      await ask("PUT", path);
      Object.assign(stream, { life: stream.life + 1, count: 0, exists: true, closed: false });
    }
    if (what === "delete") {
      await ask("DELETE", path);
      stream.exists = false;
    } else if (what === "snapshot" && stream.count > 0) {
      const offset = (await ask("HEAD", path)).headers.get("stream-next-offset");
      const state = JSON.stringify([stream.life, stream.count]);
      await ask("PUT", `/many/s${at}/snapshot/${offset}`, state);
    } else if (what === "close") {
      await ask("POST", path, undefined, { "stream-closed": "true" });
      stream.closed = true;
    } else if (!stream.closed) {
      const padding = what === "long" ? ["x".repeat(100_000)] : [];
      await ask("POST", path, JSON.stringify([[stream.life, stream.count++, ...padding]]));
    }
    await this.node.clock.run(afterMs);
  }
}

/** What a page with an `EventSource` does, whose connection breaks after so many bytes each time. */
class Page {
  readonly node: GivenPlane;
  readonly cuts: readonly number[];
  /** Where it is in each stream: the next message. */
  readonly next = new Map<string, [life: number, number: number]>();
  readonly #offsets = new Map<string, string>();
  #id = "";
  #isOver = false;
  #cancel = () => {};
  readonly #fixed: readonly string[] | undefined;
  /** Resolves when the page has everything for the first time. */
  readonly upToDate = Promise.withResolvers<void>();

  /** @param fixed a URL with patterns, instead of all streams with their offsets */
  constructor(node: GivenPlane, cuts: readonly number[], fixed?: readonly string[]) {
    this.node = node;
    this.cuts = cuts;
    this.#fixed = fixed;
  }

  async run(): Promise<void> {
    for (let turn = 0; !this.#isOver; turn++) {
      const fields = this.#fixed ?? Array.from({ length: STREAMS }, (_, at) => nameOf(at))
        .map((name) => `stream=${name}&from=${this.#offsets.get(name) ?? "-1"}`);
      const first = this.#id === "" ? fields : this.#url;
      this.#url = first;
      const headers = this.#id === "" ? undefined : { "last-event-id": this.#id };
      const response = await this.node.begin("GET", `/__ursula/live?${first.join("&")}`, {
        headers,
      });
      if (response.status === 204) return;
      assert.equal(response.status, 200);
      await this.#read(response, this.cuts[turn % this.cuts.length] ?? Infinity);
      await new Promise<void>((resolve) => this.node.clock.setTimer(100, resolve));
    }
  }

  #url: readonly string[] = [];

  close(): void {
    this.#isOver = true;
    this.#cancel();
  }

  async #read(response: Response, length: number): Promise<void> {
    const reader = response.body?.getReader();
    assert.ok(reader);
    this.#cancel = () => void reader.cancel();
    const decoder = new TextDecoder();
    let text = "";
    for (let left = length; left > 0;) {
      const { value } = await reader.read();
      if (value === undefined) return;
      // A pattern brings what comes after the first `id`, so the page needs that.
      const needsId = this.#fixed !== undefined && this.#id === "";
      text += decoder.decode(needsId ? value : value.subarray(0, left), { stream: true });
      if (!needsId) left -= value.length;
      const events = text.split("\n\n");
      text = events.pop() ?? "";
      for (const event of events) {
        if (await this.#receive(event)) return await reader.cancel();
      }
    }
    await reader.cancel();
  }

  /** Says whether the page needs another URL. */
  async #receive(event: string): Promise<boolean> {
    this.#id = /^id:(.*)$/m.exec(event)?.[1] ?? this.#id;
    const data = /^data:(.+)$/m.exec(event)?.[1];
    if (data === undefined) return false;
    const { stream, offset, recreated, error, upToDate, data: messages = [] } = JSON.parse(data);
    if (upToDate) this.upToDate.resolve();
    const isGone = this.#fixed !== undefined && error?.code === "stream_not_found";
    if (recreated || isGone) this.next.delete(stream);
    if (offset) this.#offsets.set(stream, offset);
    for (const [life, number] of messages) {
      const [known = life, expected = 0] = this.next.get(stream) ?? [];
      assert.deepEqual([life, number], [known, expected], stream);
      this.next.set(stream, [life, number + 1]);
    }
    if (error?.code !== "offset_trimmed") return false;
    const found = await this.node.begin("GET", `/${stream}/snapshot`);
    const location = found.headers.get("location");
    if (location === null) return false;
    const { pathname } = new URL(location, "http://node");
    const snapshot = await this.node.begin("GET", pathname);
    if (!snapshot.ok) return true;
    this.next.set(stream, await snapshot.json());
    const { headers } = snapshot;
    const place = `${headers.get("stream-next-offset")}~${headers.get("stream-incarnation")}`;
    this.#offsets.set(stream, place);
    this.#id = "";
    return true;
  }
}

for (
  const [what, url] of Object.entries({
    "streams": undefined,
    "a pattern": ["pattern=many/*"],
    "a pattern and a stream": ["stream=many/s1", "pattern=many/*"],
  })
) {
  Deno.test(`readLive() sends each message of ${what} once, wherever connections break`, async () => {
    const kinds = ["append", "append", "append", "long", "delete", "close"] as const;
    const deed = fc.tuple(
      // A page that follows a pattern would have to look for snapshots by itself.
      url === undefined
        ? fc.constantFrom(...kinds, "snapshot" as const)
        : fc.constantFrom(...kinds),
      fc.nat(STREAMS - 1),
      fc.constantFrom(0, 0, 1, 20, 700, 3_000),
    );
    const cut = fc.oneof(fc.integer({ min: 1, max: 2_000 }), fc.integer({ min: 1, max: 300_000 }));
    const property = fc.property(
      fc.array(deed as fc.Arbitrary<Deed>, { maxLength: 40 }),
      fc.array(cut, { minLength: 1, maxLength: 10 }),
      async (deeds, cuts) => {
        const node = await givenPlane();
        const writer = new Writer(node);
        if (url !== undefined) await node.ask("PUT", "/many");
        // In the end, all get through.
        const page = new Page(node, [...cuts, Infinity], url);
        const reading = page.run();
        reading.catch(() => {});
        try {
          // A pattern only brings what comes after the first response.
          if (url !== undefined) await node.clock.until(page.upToDate.promise);
          for (const each of deeds) await writer.do(each);
          await node.clock.run(SETTLE_MS);
          for (const [at, { life, count, exists }] of writer.streams.entries()) {
            if (exists && count > 0) assert.deepEqual(page.next.get(nameOf(at)), [life, count]);
          }
          assert.deepEqual(node.errors, []);
        } finally {
          page.close();
          await node.clock.until(reading);
          await node.close();
        }
      },
    );
    await fc.assert(property, { numRuns: RUNS });
  });
}

Deno.test("readLive() refuses an offset after the end, and continues other streams", async () => {
  const node = await givenPlane();
  const ends: string[] = [];
  for (const name of ["a", "b"]) {
    const created = await node.ask("PUT", `/v1/stream/${name}`, "[1]", JSON_TYPE);
    ends.push(`2~${created.headers.get("stream-incarnation")}`);
  }
  const [, end = ""] = ends;
  const query = `stream=a&from=${ends[0]?.replace("2", "9")}&stream=b&from=${end}`;
  const events = await node.clock.until(node.begin("GET", `/__ursula/live?${query}`));
  for (const name of ["a", "b"]) await node.ask("POST", `/v1/stream/${name}`, "[2]", JSON_TYPE);
  const text = await node.clock.until(events.text(), SETTLE_MS);
  assert.match(text, /"stream":"a","error":\{"status":400,"code":"offset_beyond_tail"/);
  assert.deepEqual(text.match(/"data":.*/g), ['"data":[2]}']);
  await node.close();
});
