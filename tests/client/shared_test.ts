/** Loops over many streams of one client share a response, and nobody notices. */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type Stream, Ursula, UrsulaError } from "../../client/mod.ts";
import { browserOptions, openSharedPage } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { eventually, pause } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { isLong } from "../long.ts";
import { breakOff, change, type Deed, type Written } from "./broken.ts";
import { bundledClient } from "./bundle.ts";

const server = nodeFixture([]);
const RUNS = isLong ? 4 : 2;
const SHARED = "/__ursula/live";

let made = 0;

const LATE_MS = 60_000;

/** A client, and the paths that it has asked for. */
function client(change: (response: Response, path: string) => Response = (response) => response) {
  const paths: string[] = [];
  /** The streams whose loops know their incarnation, and have asked for what comes next. */
  const followed = new Set<string>();
  const ursula = new Ursula("http://node", {
    collect: true,
    fetch: async (input, init) => {
      const { pathname, searchParams } = new URL(`${input}`);
      paths.push(pathname);
      if (pathname === SHARED) {
        for (const name of new URLSearchParams(`${init?.body}`).getAll("stream")) {
          followed.add(name);
        }
      } else if (searchParams.has("live") && searchParams.has("incarnation")) {
        followed.add(pathname.replace("/v1/stream/", ""));
      }
      return change(await server().fetch(new Request(input, init)), pathname);
    },
  });
  const loopsWait = (count: number) =>
    eventually(() => followed.size === count, `${count} loops wait for messages`, LATE_MS);
  return { paths, ursula, loopsWait, streams: streamsOf(ursula) };
}

/** Creates streams with names that no other test has. */
function streamsOf(ursula: Ursula) {
  return async (count: number) => {
    const streams = Array.from({ length: count }, () => {
      return ursula.stream<number>(`shared/${++made}`);
    });
    for (const stream of streams) await stream.create();
    return streams;
  };
}

/** Follows a stream until the signal is aborted. */
async function collect(
  stream: ReturnType<Ursula["stream"]>,
  got: unknown[],
  signal: AbortSignal,
): Promise<void> {
  try {
    for await (const message of stream.open({ signal })) got.push(message);
  } catch (reason) {
    if (!signal.aborted) throw reason;
  }
}

Deno.test("many loops share one response, and a slow one holds up no other", async () => {
  const { streams, paths, loopsWait } = client();
  const stop = new AbortController();
  const all = await streams(10);
  const got: unknown[][] = all.map(() => []);
  const loops = all.map((stream, at) => collect(stream, got[at] ?? [], stop.signal));
  const slow = all[9]?.open()[Symbol.asyncIterator]();
  const first = slow?.next();
  await eventually(() => paths.includes(SHARED), "the loops share a response", LATE_MS);
  await loopsWait(all.length);
  paths.length = 0;
  for (let n = 0; n < 300; n++) await Promise.all(all.map((stream) => stream.append(n)));
  await eventually(() => got.flat().length === 3_000, "the loops have their messages", LATE_MS);
  const expected = Array.from({ length: 300 }, (_, n) => n);
  for (const messages of got) assert.deepEqual(messages, expected);
  const responses = paths.filter((path) => path === SHARED).length;
  assert.ok(responses < 10, `${responses} responses`);
  assert.equal((await first)?.value, 0);
  for (let n = 1; n < 300; n++) assert.equal((await slow?.next())?.value, n);
  await slow?.return();
  stop.abort();
  await Promise.all(loops);
});

Deno.test("each loop learns what happens to its stream", async () => {
  const { streams, ursula, loopsWait } = client();
  const stop = new AbortController();
  const [deleted, closed, ...others] = await streams(6);
  assert.ok(deleted && closed);
  const got: unknown[] = [];
  const rest = others.map((stream) => collect(stream, got, stop.signal));
  const ofDeleted = Array.fromAsync(deleted.open());
  const ofClosed = Array.fromAsync(closed.open());
  ofDeleted.catch(() => {});
  await loopsWait(6);
  await closed.append(1);
  await closed.close();
  assert.deepEqual(await ofClosed, [1]);
  await deleted.delete();
  await ursula.stream(deleted.name).create();
  await assert.rejects(ofDeleted, (error: UrsulaError) => {
    return /stream_not_found|incarnation_mismatch/.test(error.code);
  });
  for (const stream of others) await stream.append(2);
  await eventually(() => got.length === others.length, "the loops have their messages", LATE_MS);
  stop.abort();
  await Promise.all(rest);
});

Deno.test("without the route of shared responses, each loop sends its own requests", async () => {
  const { streams, paths } = client((response, path) => {
    if (path !== SHARED) return response;
    void response.body?.cancel();
    return Response.json({ error: { code: "not_found", message: "nothing" } }, { status: 404 });
  });
  const stop = new AbortController();
  const all = await streams(5);
  const got: unknown[] = [];
  const loops = all.map((stream) => collect(stream, got, stop.signal));
  await eventually(() => paths.includes(SHARED), "the loops share a response", LATE_MS);
  for (let n = 0; n < 3; n++) for (const stream of all) await stream.append(n);
  await eventually(() => got.length === 15, "the loops have their messages", LATE_MS);
  assert.equal(paths.filter((path) => path === SHARED).length, 1);
  stop.abort();
  await Promise.all(loops);
});

Deno.test("each loop gets each message once and in order, wherever connections break", async () => {
  const deed = fc.tuple(
    fc.constantFrom("append", "append", "append", "append", "replace", "snapshot", "close"),
    fc.nat(4),
  );
  const deeds = fc.array(deed as fc.Arbitrary<[Deed, number]>, { minLength: 50, maxLength: 150 });
  const cuts = fc.array(fc.integer({ min: 1, max: 3_000 }), { minLength: 1, maxLength: 9 });
  await fc.assert(fc.property(deeds, cuts, follow), { numRuns: RUNS });
});

async function follow(deeds: readonly [Deed, number][], cuts: readonly number[]): Promise<void> {
  let cut = 0;
  const broken = client((response, path) => {
    return path === SHARED ? breakOff(response, cuts[cut++ % cuts.length] ?? 1) : response;
  });
  const stop = new AbortController();
  const { signal } = stop;
  const all = await streamsOf(new Ursula(server().url))(5);
  /** How many messages there are of each life of a stream. */
  const written = all.map(() => ({ life: 0, count: 0, closed: false }));
  const read = all.map(() => ({ life: 0, count: 0 }));
  const loops = all.map(async ({ name }, at) => {
    const seen = read[at] as { life: number; count: number };
    const stream = broken.ursula.stream<[number, number], { life: number; count: number }>(name);
    while (!signal.aborted) {
      let isNew = true;
      try {
        const onSnapshot = (state: typeof seen) => {
          isNew = false;
          Object.assign(seen, state);
        };
        for await (const [life, number] of stream.open({ signal, onSnapshot })) {
          if (isNew) Object.assign(seen, { life, count: 0 });
          isNew = false;
          assert.deepEqual([life, number], [seen.life, seen.count], name);
          seen.count++;
        }
        // It was closed. There may be another one later.
        do await pause(20); while (!signal.aborted && written[at]?.life === seen.life);
      } catch (reason) {
        if (signal.aborted) return;
        if (!(reason instanceof UrsulaError)) throw reason;
        assert.match(reason.code, /stream_not_found|incarnation_mismatch/);
        await pause(5);
      }
    }
  });
  const failed = Promise.all(loops);
  failed.catch(() => {});
  for (const [what, at] of deeds) {
    await change(all[at] as Stream<unknown>, written[at] as Written, what);
  }
  const isDone = () =>
    written.every(({ life, count }, at) => {
      const seen = read[at];
      return count === 0 || (seen?.life === life && seen.count === count);
    });
  await Promise.race([eventually(isDone, "the loops have their messages", LATE_MS), failed]);
  stop.abort();
  await failed;
}

Deno.test(
  "a page follows fifty streams although browsers open six connections",
  browserOptions,
  async () => {
    await using server = await start({ memory: true, args: ["--core-count", "1"] });
    const all = await streamsOf(new Ursula(server.url))(50);
    for (const stream of all) await stream.append(0);
    await using page = await openSharedPage();
    await page.evaluate(
      `const { Ursula } = await import(URL.createObjectURL(new Blob([url.code], { type: "text/javascript" })));
      window.got = [];
      const ursula = new Ursula(url.server);
      for (const name of url.names) (async () => {
        for await (const message of ursula.stream(name).open()) got.push(message);
      })();`,
      {
        server: server.url,
        names: all.map(({ name }) => name),
        code: await bundledClient(),
      },
    );
    await page.until("got.length === 50");
    const startMs = Date.now();
    // The last loop would be the last to get a connection.
    await all.at(-1)?.append(1);
    await page.until("got.length === 51");
    for (const stream of all.slice(0, -1)) await stream.append(1);
    await page.until("got.length === 100");
    // Without a shared response, most would wait until a long-poll of 20 seconds is over.
    assert.ok(Date.now() - startMs < 15_000);
  },
);
