import assert from "node:assert/strict";
import { GAP_BYTES as G, GroupState, newSlab } from "../stream/mod.ts";
import { batchOf } from "../tests/fixtures/batch.ts";
import { partsOf } from "../tests/fixtures/multipart.ts";
import { type GivenPlane, givenPlane } from "../tests/fixtures/plane.ts";

const PATH = "/demo/a";
const FORKED = { "stream-forked-from": PATH };

/** Restores the state from before `does`, like a recovery from a backup. */
async function lose({ groups }: GivenPlane, does: () => Promise<unknown>): Promise<void> {
  const backups = groups.map((group) => [...group.state.export()]);
  await does();
  for (const [i, group] of groups.entries()) {
    const { state } = group;
    group.state = await GroupState.import(backups[i] ?? [], {
      group: group.id,
      formation: `${state.formation}+`,
      recoveredFrom: state.formation,
      pinsFlushed: state.cold.pinsFlushed,
      allocate: newSlab,
    });
  }
}

/** A stream with `hello there` that lost the second part in a recovery, and got other data. */
async function recovered(since = " again") {
  const given = await givenPlane();
  const { ask } = given;
  await ask("PUT", "/demo");
  await ask("PUT", PATH, "hello");
  const old: Response[] = [];
  await lose(given, async () => {
    await ask("POST", PATH, " there");
    old.push(await ask("GET", PATH));
  });
  if (since !== "") await ask("POST", PATH, since);
  return { ...given, oldTag: old[0]?.headers.get("etag") ?? "" };
}

/** Values of headers. Offsets have no leading zeros. */
function shown({ headers }: Response, ...names: string[]): string[] {
  return names.map((name) => (headers.get(name) ?? "none").replace(/\b0+(?=\d)/g, ""));
}

const NEXT = "stream-next-offset";

Deno.test("a read with a lost offset continues after the gap", async () => {
  const { ask, close, errors } = await recovered();
  const rows = [
    ["-1", "hello again"],
    ["2", "llo again"],
    ["5", " again"],
    ["11", " again"],
    [`${5 + G}`, " again"],
    [`${7 + G}`, "gain"],
    [`${11 + G}`, ""],
  ];
  for (const [offset, text] of rows) {
    const response = await ask("GET", `${PATH}?offset=${offset}`);
    assert.equal(await response.text(), text, offset);
    assert.deepEqual(shown(response, NEXT), [`${11 + G}`]);
  }
  const beyond = await ask("GET", `${PATH}?offset=${20 + G}`);
  assert.deepEqual([beyond.status, ...shown(beyond, NEXT)], [400, `${11 + G}`]);
  const now = await ask("GET", `${PATH}?offset=now`);
  assert.deepEqual(shown(now, NEXT), [`${11 + G}`]);
  const part = await ask("GET", `${PATH}?max_bytes=5`);
  assert.equal(await part.text(), "hello");
  const incarnation = part.headers.get("stream-incarnation");
  assert.deepEqual(shown(part, NEXT, "link"), [
    `${5 + G}`,
    `<?offset=${5 + G}&incarnation=${incarnation}&max_bytes=5>; rel="next"`,
  ]);
  assert.deepEqual(errors, []);
  await close();
});

Deno.test("only readers with lost offsets learn where the stream was cut", async () => {
  const { ask, begin, clock, close } = await recovered("");
  const CUT = "stream-truncated-offset";
  const known = ["-1", "5", "9", `${5 + G}`];
  const polls = known.map((offset) => begin("GET", `${PATH}?live=long-poll&offset=${offset}`));
  const events = known.map((offset) => begin("GET", `${PATH}?live=sse&offset=${offset}`));
  const late = await clock.until(begin("GET", `${PATH}?live=long-poll&timeout_ms=0&offset=9`));
  assert.deepEqual([late.status, ...shown(late, CUT)], [204, "5"]);
  await clock.run(100);
  await ask("POST", PATH, " again");
  await ask("POST", PATH, undefined, { "stream-closed": "true" });
  const cuts = ["none", "none", "5", "none"];
  const cutsOf = (all: readonly Response[]) => all.flatMap((response) => shown(response, CUT));
  assert.deepEqual(cutsOf(await clock.until(Promise.all(polls))), cuts);
  const streams = await clock.until(Promise.all(events));
  assert.deepEqual(cutsOf(streams), cuts);
  const texts = await clock.until(Promise.all(streams.map((response) => response.text())));
  const named = texts.map((text) => [...text.matchAll(/"streamTruncatedOffset":"0*(\d+)"/g)]);
  assert.deepEqual(named.map((found) => found.map(([, cut]) => cut)), [[], [], ["5"], []]);
  for (const method of ["GET", "HEAD"]) {
    const all = known.map((offset) => ask(method, `${PATH}?offset=${offset}`));
    assert.deepEqual(cutsOf(await Promise.all(all)), cuts, method);
  }
  await close();
});

Deno.test("a producer with lost appends learns where the stream was cut, until its next append", async () => {
  const given = await givenPlane();
  const { ask, close } = given;
  const CUT = "stream-truncated-offset";
  const append = async (id: string, epoch: number, seq: number) => {
    const response = await ask("POST", PATH, "x", {
      "content-type": "text/plain",
      "producer-id": id,
      "producer-epoch": `${epoch}`,
      "producer-seq": `${seq}`,
    });
    const { code } = response.ok ? { code: "" } : (await response.json()).error;
    return [response.status, code, ...shown(response, CUT, "producer-expected-seq")];
  };
  await ask("PUT", "/demo");
  await ask("PUT", PATH, "hello");
  await append("old", 0, 0);
  await append("bumped", 0, 0);
  assert.deepEqual(await append("old", 0, 2), [409, "producer_gap", "none", "1"]);
  await lose(given, async () => {
    await append("old", 0, 1);
    await append("bumped", 1, 0);
    await append("new", 0, 0);
  });
  assert.deepEqual(await append("old", 0, 2), [409, "producer_gap", "7", "1"]);
  assert.deepEqual(await append("bumped", 1, 1), [400, "producer_epoch_start", "7", "none"]);
  assert.deepEqual(await append("new", 0, 1), [409, "producer_gap", "7", "0"]);
  assert.deepEqual((await append("old", 0, 1))[0], 200);
  assert.deepEqual(await append("old", 0, 3), [409, "producer_gap", "none", "2"]);
  const text = { "content-type": "text/plain" };
  const stale = await ask("POST", PATH, "x", { ...text, "if-match": '"8"' });
  assert.deepEqual([stale.status, ...shown(stale, CUT)], [412, "7"]);
  await close();
});

Deno.test("reads of the newest messages continue before the gap", async () => {
  const { ask, close } = await recovered();
  await ask("POST", PATH, "!");
  const FIRST = "stream-first-offset";
  const rows = [
    ["last=1", "!", 11 + G, 12 + G],
    [`last=1&until=${11 + G}`, " again", 5 + G, 11 + G],
    [`last=1&until=${5 + G}`, "hello", 0, 5 + G],
    ["last=1&until=9", "hello", 0, 5 + G],
    ["last=3", "hello again!", 0, 12 + G],
  ];
  for (const [query, text, first, next] of rows) {
    const response = await ask("GET", `${PATH}?${query}`);
    assert.equal(await response.text(), text, `${query}`);
    assert.deepEqual(shown(response, FIRST, NEXT), [`${first}`, `${next}`]);
  }
  const split = await ask("GET", `${PATH}?last=3`, undefined, { accept: "multipart/mixed" });
  const parts = await partsOf(split.headers.get("content-type") ?? "", await split.bytes());
  assert.deepEqual(parts.map(({ offset }) => offset), [0, 5 + G, 11 + G]);
  await ask("PUT", "/demo/fork", "own", { ...FORKED, "stream-fork-offset": `${7 + G}` });
  const texts: string[] = [];
  for (let until = "now"; Number(until) !== 0;) {
    const response = await ask("GET", `/demo/fork?last=1&until=${until}`);
    texts.unshift(await response.text());
    until = response.headers.get(FIRST) ?? "";
  }
  assert.deepEqual(texts, ["hello", " a", "own"]);
  await close();
});

Deno.test("an ETag from before a recovery doesn't match new data at the same position", async () => {
  const { ask, close, oldTag } = await recovered();
  const now = await ask("GET", PATH, undefined, { "if-none-match": oldTag });
  assert.equal(now.status, 200);
  const incarnation = now.headers.get("stream-incarnation");
  assert.deepEqual(
    [oldTag, now.headers.get("etag")],
    [`"${incarnation}:0:11:u"`, `"${incarnation}:0:${11 + G}:u"`],
  );
  for (const query of ["", "?offset=7", `?offset=${6 + G}`, "?max_bytes=5"]) {
    const [got, head] = [await ask("GET", PATH + query), await ask("HEAD", PATH + query)];
    assert.equal(head.headers.get("etag"), got.headers.get("etag"), query);
    assert.equal(Number(head.headers.get("content-length")), (await got.bytes()).length, query);
    assert.deepEqual(shown(head, NEXT), [`${11 + G}`]);
  }
  await close();
});

Deno.test("a long-poll with an offset of lost bytes waits for new ones", async () => {
  const { ask, begin, clock, close } = await recovered("");
  const waiting = ["5", "9", `${5 + G}`].map((offset) =>
    begin("GET", `${PATH}?live=long-poll&offset=${offset}`)
  );
  const nothing = await clock.until(begin("GET", `${PATH}?live=long-poll&timeout_ms=0&offset=9`));
  assert.deepEqual([nothing.status, ...shown(nothing, NEXT)], [204, `${5 + G}`]);
  await clock.run(100);
  await ask("POST", PATH, " again");
  for (const response of await clock.until(Promise.all(waiting))) {
    assert.deepEqual([await response.text(), ...shown(response, NEXT)], [" again", `${11 + G}`]);
    assert.match(response.headers.get("etag") ?? "", new RegExp(`:${5 + G}:${11 + G}:u"$`));
  }
  await close();
});

Deno.test("server-sent events have offsets after the gap, and accept lost ones", async () => {
  const { ask, begin, clock, close } = await recovered("");
  const url = `${PATH}?live=sse&offset=-1`;
  const whole = await clock.until(begin("GET", url));
  const rest = await clock.until(begin("GET", url, { headers: { "last-event-id": "9" } }));
  await clock.run(100);
  await ask("POST", PATH, " again");
  await ask("POST", PATH, undefined, { "stream-closed": "true" });
  const idsIn = (text: string) =>
    [...text.matchAll(/^id:0*(\d+)~\S+$/gm)].map(([, id]) => Number(id));
  const texts = await clock.until(Promise.all([whole.text(), rest.text()]));
  const end = 11 + G;
  assert.deepEqual(texts.map(idsIn), [
    [5 + G, 5 + G, end, end, end],
    [5 + G, end, end, end],
  ]);
  for (const text of texts) assert.ok(text.includes(`"streamNextOffset":"0000000${end}"`), text);
  const done = await clock.until(begin("GET", url, { headers: { "last-event-id": `${end}` } }));
  assert.deepEqual([done.status, ...shown(done, NEXT)], [204, `${end}`]);
  await close();
});

Deno.test("If-Match, appends, batches and lists use the same offsets as reads", async () => {
  const { ask, close } = await recovered("");
  const text = { "content-type": "text/plain" };
  const stale = await ask("POST", PATH, "x", { ...text, "if-match": '"5"' });
  assert.deepEqual([stale.status, ...shown(stale, NEXT)], [412, `${5 + G}`]);
  assert.match(await stale.text(), new RegExp(`ends at offset 0+${5 + G}, `));
  const exact = await ask("POST", PATH, "x", { ...text, "if-match": `"${5 + G}"` });
  assert.deepEqual([exact.status, ...shown(exact, NEXT)], [204, `${6 + G}`]);
  const batch = await ask("POST", `${PATH}/append-batch`, batchOf(["ab", "c"]));
  const results = await batch.json();
  assert.deepEqual(
    results.map((result: { stream_next_offset: number }) => result.stream_next_offset),
    [8 + G, 9 + G],
  );
  const { streams } = await (await ask("GET", "/demo/streams")).json();
  assert.equal(streams[0].tail_offset, 9 + G);
  await close();
});

Deno.test("a fork begins at the requested offset, and the request can be repeated", async () => {
  const { ask, close } = await recovered();
  for (const [i, offset] of [2, 5 + G, 7 + G, undefined].entries()) {
    const headers = offset === undefined
      ? FORKED
      : { ...FORKED, "stream-fork-offset": `${offset}` };
    for (const status of [201, 200]) {
      const made = await ask("PUT", `/demo/f${i}`, undefined, headers);
      assert.deepEqual([made.status, ...shown(made, NEXT)], [status, `${offset ?? 11 + G}`]);
    }
  }
  const beyond = { ...FORKED, "stream-fork-offset": `${12 + G}` };
  assert.equal((await ask("PUT", "/demo/f9", undefined, beyond)).status, 400);
  await close();
});

Deno.test("a snapshot can be published and found with offsets on both sides of the gap", async () => {
  const { ask, close } = await recovered();
  const SNAPSHOT = "stream-snapshot-offset";
  for (const [asked, offset] of [[5, 5 + G], [11 + G, 11 + G]]) {
    const url = `${PATH}/snapshot/${asked}`;
    const published = await ask("PUT", url, "state");
    assert.deepEqual([published.status, ...shown(published, SNAPSHOT)], [204, `${offset}`]);
    const located = await ask("GET", `${PATH}/snapshot`);
    assert.deepEqual(shown(located, SNAPSHOT, "location"), [
      `${offset}`,
      `${PATH}/snapshot/${offset}`,
    ]);
    const got = await ask("GET", url);
    assert.equal(await got.text(), "state");
    assert.deepEqual(shown(got, SNAPSHOT, NEXT), [`${offset}`, `${offset}`]);
    assert.equal((await ask("DELETE", url)).status, 409);
    const head = await ask("HEAD", PATH);
    assert.deepEqual(shown(head, SNAPSHOT, "stream-earliest-offset"), [`${offset}`, `${offset}`]);
    const bootstrap = await ask("GET", `${PATH}/bootstrap`);
    assert.deepEqual(shown(bootstrap, SNAPSHOT, NEXT), [`${offset}`, `${11 + G}`]);
    await bootstrap.text();
  }
  const trimmed = await ask("GET", `${PATH}?offset=7`);
  assert.deepEqual(
    [trimmed.status, ...shown(trimmed, "stream-earliest-offset")],
    [410, `${11 + G}`],
  );
  assert.match(await trimmed.text(), new RegExp(`data before offset 0+${11 + G} is`));
  await close();
});

Deno.test("a snapshot that includes lost messages is refused, and deletes nothing", async () => {
  const { ask, close } = await recovered();
  const refused = await ask("PUT", `${PATH}/snapshot/7`, "state");
  assert.equal(refused.status, 409);
  assert.equal((await refused.json()).error.code, "snapshot_beyond_tail");
  assert.equal((await ask("HEAD", PATH)).headers.get("stream-snapshot-offset"), null);
  await close();
});

Deno.test("the ETag of a lost snapshot doesn't match another one at its offset", async () => {
  const given = await recovered();
  const { ask, close } = given;
  const url = `${PATH}/snapshot/5`;
  let lost = "";
  await lose(given, async () => {
    await ask("PUT", url, "before");
    lost = (await ask("GET", url)).headers.get("etag") ?? "";
  });
  await ask("PUT", url, "after");
  const got = await ask("GET", url, undefined, { "if-none-match": lost });
  assert.deepEqual([got.status, await got.text()], [200, "after"]);
  await close();
});
