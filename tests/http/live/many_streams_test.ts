/** Many streams over one response, as clients see it. */

import assert from "node:assert/strict";
import { browserOptions, openSharedPage } from "../browser.ts";
import { freePorts } from "../../cluster/ports.ts";
import { Api, fresh, freshBucket, serve, start } from "../client.ts";
import { assertError } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { FEW_GROUPS } from "../node.ts";

const api = serve();
const JSON_TYPE = "application/json";

/** Its name in a request. */
const nameOf = (path: string) => path.slice("/v1/stream/".length);

function url(paths: readonly string[], more = "", base = api.url): string {
  return `${base}/__ursula/live?${paths.map((path) => `stream=${nameOf(path)}`).join("&")}${more}`;
}

/** The next event's JSON, without what differs from run to run. */
async function next(reader: EventReader): Promise<Record<string, unknown>> {
  const event = await reader.next();
  assert.ok(event);
  const { offset: _, ...rest } = JSON.parse(event.data);
  return rest;
}

Deno.test("one response has what is in all streams, then what comes", async () => {
  const a = await api.create(JSON_TYPE, `[1,{"b":2}]`);
  const b = await api.create("text/plain", "é\r\n");
  const c = await api.create("application/octet-stream", new Uint8Array([1, 2]));
  await using reader = await EventReader.open(url([a, b, c]));
  const first = [await next(reader), await next(reader), await next(reader)];
  assert.deepEqual(
    new Map(first.map(({ stream, ...rest }) => [stream, rest])),
    new Map([
      [nameOf(a), { encoding: "json", data: [1, { b: 2 }] }],
      [nameOf(b), { encoding: "text", data: "é\r\n" }],
      [nameOf(c), { encoding: "base64", data: "AQI=" }],
    ]),
  );
  assert.deepEqual(await next(reader), { upToDate: true });
  const half = new TextEncoder().encode("é").subarray(0, 1);
  await api.append(b, "text/plain", half);
  assert.deepEqual(await next(reader), { stream: nameOf(b), encoding: "base64", data: "ww==" });
  await api.append(a, JSON_TYPE, "3");
  assert.deepEqual(await next(reader), { stream: nameOf(a), encoding: "json", data: [3] });
});

Deno.test("a stream that isn't there doesn't end the others, and follows once it is", async () => {
  const a = await api.create(JSON_TYPE, "1");
  const b = fresh();
  await using reader = await EventReader.open(url([b, a], "&from=now"));
  const { stream, error } = await next(reader);
  assert.equal(stream, nameOf(b));
  assert.equal((error as { code: string }).code, "stream_not_found");
  assert.deepEqual(await next(reader), { upToDate: true });
  await api.put(b, JSON_TYPE, "[1,2]");
  assert.deepEqual(await next(reader), { stream: nameOf(b), encoding: "json", data: [1, 2] });
  await api.delete(b);
  assert.equal(((await next(reader)).error as { code: string }).code, "stream_not_found");
  await api.put(b, JSON_TYPE, "[3]");
  assert.deepEqual(await next(reader), { stream: nameOf(b), recreated: true });
  assert.deepEqual(await next(reader), { stream: nameOf(b), encoding: "json", data: [3] });
  await api.append(a, JSON_TYPE, "2");
  assert.deepEqual(await next(reader), { stream: nameOf(a), encoding: "json", data: [2] });
});

Deno.test("long messages arrive whole, and others wait until they have", async () => {
  const bytes = Uint8Array.from({ length: 600_001 }, (_, at) => at * 7);
  const text = "x".repeat(500_000);
  const a = await api.create("application/octet-stream", bytes);
  const b = await api.create(JSON_TYPE, JSON.stringify([text, 2]));
  await using reader = await EventReader.open(url([a, b]));
  const found = new Map<unknown, unknown[]>();
  for (let event = await next(reader); !event["upToDate"]; event = await next(reader)) {
    found.set(event["stream"], [...found.get(event["stream"]) ?? [], event["data"]].flat());
  }
  assert.deepEqual(found.get(nameOf(b)), [text, 2]);
  const [base64 = ""] = found.get(nameOf(a)) as string[];
  assert.deepEqual(Uint8Array.fromBase64(base64), bytes);
});

Deno.test("long-poll returns the same events as JSON, and goes on at its id", async () => {
  const a = await api.create(JSON_TYPE, "[1,2]");
  const b = await api.create(JSON_TYPE);
  const poll = async (more: string) => {
    const answer = await api.get(url([a, b], `&live=long-poll${more}`).slice(api.url.length));
    assert.equal(answer.status, 200, answer.text);
    assert.match(answer.headers.get("cache-control") ?? "", /no-store/);
    return JSON.parse(answer.text);
  };
  const { id, events } = await poll("");
  assert.deepEqual(events.map(({ data }: { data: unknown }) => data), [[1, 2]]);
  assert.deepEqual(await poll(`&id=${id}&timeout_ms=10`), { events: [], id });
  const waiting = poll(`&id=${id}`);
  await api.append(b, JSON_TYPE, "3");
  assert.deepEqual((await waiting).events[0].data, [3]);
});

Deno.test("a pattern brings new streams from their start, and others from their end", async () => {
  const bucket = freshBucket();
  const path = (name: string) => `/v1/stream/${bucket}/${name}`;
  await api.put(path("a/1"), JSON_TYPE, "1");
  await api.put(path("b"), JSON_TYPE, "1");
  const target = `${api.url}/__ursula/live?pattern=${bucket}/a/*`;
  let id: string | null;
  {
    await using reader = await EventReader.open(target);
    assert.deepEqual(await next(reader), { upToDate: true });
    await api.append(path("a/1"), JSON_TYPE, "2");
    assert.deepEqual(await next(reader), { stream: `${bucket}/a/1`, encoding: "json", data: [2] });
    await api.put(path("a/2"), JSON_TYPE, "[3,4]");
    assert.deepEqual(await next(reader), {
      stream: `${bucket}/a/2`,
      encoding: "json",
      data: [3, 4],
    });
    await api.put(path("a/2/3"), JSON_TYPE, "5");
    await api.delete(path("a/2"));
    assert.equal(((await next(reader)).error as { code: string }).code, "stream_not_found");
    await api.put(path("a/2"), JSON_TYPE, "6");
    assert.deepEqual(await next(reader), { stream: `${bucket}/a/2`, encoding: "json", data: [6] });
    const polled = await api.get(
      `/__ursula/live?pattern=${bucket}/a/*&live=long-poll&timeout_ms=100`,
    );
    ({ id } = JSON.parse(polled.text));
  }
  await api.append(path("a/1"), JSON_TYPE, "7");
  await api.put(path("a/8"), JSON_TYPE, "8");
  const polled = await api.get(
    `/__ursula/live?pattern=${bucket}/a/*&live=long-poll&id=${id}`,
  );
  const { events } = JSON.parse(polled.text);
  assert.deepEqual(events.map(({ data }: { data: unknown }) => data).sort(), [[7], [8]]);
});

Deno.test("a pattern brings a hundred streams at most, and an event says that", async () => {
  const bucket = freshBucket();
  for (let n = 0; n < 101; n++) await api.put(`/v1/stream/${bucket}/${n}`, JSON_TYPE);
  await using reader = await EventReader.open(`${api.url}/__ursula/live?pattern=${bucket}/*`);
  assert.deepEqual(await next(reader), { pattern: `${bucket}/*`, more: true });
});

Deno.test("new streams arrive although a pattern covers a hundred others, also after a reconnect", async () => {
  const bucket = freshBucket();
  const path = (name: string | number) => `/v1/stream/${bucket}/${name}`;
  for (let n = 100; n <= 200; n++) await api.put(path(n), JSON_TYPE);
  const target = `${api.url}/__ursula/live?pattern=${bucket}/*`;
  let id: string;
  {
    await using reader = await EventReader.open(target);
    assert.deepEqual(await next(reader), { pattern: `${bucket}/*`, more: true });
    assert.deepEqual(await next(reader), { upToDate: true });
    await api.put(path("new"), JSON_TYPE, "1");
    assert.deepEqual((await next(reader))["data"], [1]);
    id = reader.lastId;
  }
  for (const name of ["new", 100, 200]) await api.append(path(name), JSON_TYPE, "2");
  await using reader = await EventReader.open(target, { "last-event-id": id });
  const events = [await next(reader), await next(reader), await next(reader)];
  const streams = events.map(({ stream }) => stream).filter((stream) => stream !== undefined);
  assert.deepEqual(streams.sort(), [`${bucket}/100`, `${bucket}/new`]);
});

Deno.test("a pattern brings more than a hundred streams, one after the other", async () => {
  const bucket = freshBucket();
  await api.put(`/${bucket}`, JSON_TYPE);
  await using reader = await EventReader.open(`${api.url}/__ursula/live?pattern=${bucket}/*`);
  assert.deepEqual(await next(reader), { upToDate: true });
  for (let n = 0; n < 105; n++) {
    const path = `/v1/stream/${bucket}/${n}`;
    await api.put(path, JSON_TYPE, String(n));
    assert.deepEqual((await next(reader))["data"], [n]);
    await api.delete(path);
    assert.equal(((await next(reader))["error"] as { code: string }).code, "stream_not_found");
  }
});

Deno.test("with ids=first, a client keeps its places, and hears what was deleted", async () => {
  const bucket = freshBucket();
  const path = (name: string) => `/v1/stream/${bucket}/${name}`;
  for (const name of ["a", "b", "c", "d"]) await api.put(path(name), JSON_TYPE, "1");
  const read = async (fields: string[][]) => {
    const body = new URLSearchParams([["pattern", `${bucket}/*`], ["ids", "first"], ...fields]);
    const response = await fetch(`${api.url}/__ursula/live`, { method: "POST", body });
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    while (!text.includes("upToDate")) text += (await reader?.read())?.value ?? "";
    await reader?.cancel();
    const events = text.split("\n\n").flatMap((event) => /^data:(.*)/m.exec(event)?.[1] ?? []);
    return {
      ids: Array.from(text.matchAll(/^id:(.*)/gm), ([, id = ""]) => id),
      events: new Map(events.map((event) => [JSON.parse(event).stream, JSON.parse(event)])),
    };
  };
  const first = await read([["id", "~"]]);
  assert.equal(first.ids.length, 1);
  assert.equal(first.events.size, 5);
  await api.delete(path("a"));
  await api.delete(path("b"));
  await api.put(path("b"), JSON_TYPE, "2");
  await api.append(path("c"), JSON_TYPE, "2");
  await api.put(path("e"), JSON_TYPE, "2");
  const known = ["a", "b", "c", "d"].map((name) => `${bucket}/${name}`)
    .flatMap((name) => [["stream", name], ["from", first.events.get(name).offset]]);
  const { events } = await read([...known, ["id", first.ids[0] ?? ""]]);
  assert.equal(events.get(`${bucket}/a`).error.code, "stream_not_found");
  for (const name of ["b", "c", "e"]) assert.deepEqual(events.get(`${bucket}/${name}`).data, [2]);
  assert.equal(events.get(`${bucket}/d`), undefined);
});

Deno.test("a pattern brings a new stream at once if the one before it was closed", async () => {
  const bucket = freshBucket();
  const path = `/v1/stream/${bucket}/a`;
  await api.put(`/${bucket}`, JSON_TYPE);
  await using reader = await EventReader.open(`${api.url}/__ursula/live?pattern=${bucket}/*`);
  assert.deepEqual(await next(reader), { upToDate: true });
  await api.put(path, JSON_TYPE, "1", { "stream-closed": "true" });
  assert.deepEqual((await next(reader))["data"], [1]);
  await api.delete(path);
  assert.equal(((await next(reader))["error"] as { code: string }).code, "stream_not_found");
  await api.put(path, JSON_TYPE, "2");
  assert.deepEqual((await next(reader))["data"], [2]);
});

Deno.test("requests that make no sense are refused", async () => {
  for (
    const [query, code] of [
      ["", "bad_request"],
      ["stream=", "bad_request"],
      ["from=1&stream=demo/a", "bad_request"],
      ["stream=demo/a&from=x", "invalid_offset"],
      ["stream=demo/a&live=x", "invalid_live"],
      ["pattern=*/a", "bad_request"],
      ["pattern=a", "bad_request"],
      ["stream=demo/a&timeout_ms=x", "invalid_timeout"],
      [`${"&stream=demo/a".repeat(101)}`, "bad_request"],
    ] as const
  ) {
    assertError(await api.get(`/__ursula/live?${query}`), code);
  }
});

Deno.test(
  "an EventSource continues fifty streams by itself, and stops when all are closed",
  browserOptions,
  async () => {
    // Nobody else takes this port during the restart.
    await using server = await start({
      args: [...FEW_GROUPS, "--listen", `127.0.0.1:${freePorts(1)[0]}`],
    });
    const api = new Api(() => server);
    const paths = await Promise.all(
      Array.from({ length: 50 }, (_, at) => api.create(JSON_TYPE, String(at))),
    );
    await using page = await openSharedPage();
    await page.evaluate(
      `
      window.got = {};
      window.opened = 0;
      window.source = new EventSource(url);
      source.onopen = () => opened++;
      source.addEventListener("data", (event) => {
        const { stream, data } = JSON.parse(event.data);
        (got[stream] ??= []).push(...data);
      });`,
      url(paths, "", server.url),
    );
    await page.until("Object.keys(got).length === 50");
    await server.restart();
    const expected: Record<string, number[]> = {};
    for (const [at, path] of paths.entries()) {
      expected[nameOf(path)] = at % 2 ? [at, -at] : [at];
      if (at % 2) await api.append(path, JSON_TYPE, String(-at));
    }
    // A server that is stopping or starting also opens a response, to say when to come back.
    await page.until("opened >= 2 && Object.values(got).flat().length === 75");
    assert.deepEqual(await page.value("got"), expected);
    for (const path of paths) {
      await api.post(path, undefined, undefined, { "stream-closed": "true" });
    }
    await page.until("source.readyState === EventSource.CLOSED");
    assert.deepEqual(await page.value("got"), expected);
  },
);
