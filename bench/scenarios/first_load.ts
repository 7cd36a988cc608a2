/** The first and a repeated load of a board, on loopback and on a slow link. @module */

import { readMultipart, Ursula } from "../../client/mod.ts";
import { type LinkSpeed, openLink } from "../load/link.ts";
import { Window } from "../load/window.ts";
import { ours, RUNTIMES } from "../peers/ours.ts";
import type { Running } from "../peers/peer.ts";
import { ursulaFsync } from "../peers/ursula.ts";
import { type Figures, interleave, medians, OTHERS, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

const STROKES = 3_000;
/** The other strokes are messages after the snapshot. */
const IN_SNAPSHOT = 2_900;
const LINK: LinkSpeed = { bitsPerSecond: 10e6, roundTripMs: 50 };
/** The passes that warm up, and those whose median counts. Each has its own boards. */
const WARM_PASSES = 2;
const PASSES = 5;

/** Loads a board, and returns the number of its strokes. */
type Loader = (origin: string, name: string, send: typeof fetch) => Promise<number>;

export const firstLoad: Scenario = {
  name: "first-load",
  about: "load a JSON board of 3,000 strokes twice, on loopback and at 10 Mbit/s with 50 ms",
  run(settings) {
    const subjects = [
      ...RUNTIMES.map((runtime) => [ours("fsync", { runtime }), withClient] as const),
      [ursulaFsync, withBootstrap] as const,
    ].map(([peer, loader]): Subject => ({
      name: peer.name,
      peer,
      measure: (server) => measure(server, loader),
    }));
    return interleave(subjects, settings);
  },
};

const withClient: Loader = async (origin, name, send) => {
  let count = 0;
  const stream = new Ursula(origin, { fetch: send }).stream<unknown, unknown[]>(name);
  const reader = stream.open({ live: false, onSnapshot: ({ length }) => count = length });
  for await (const _ of reader) count++;
  return count;
};

/** The fewest requests that Ursula in Rust needs: one. */
const withBootstrap: Loader = async (origin, name, send) => {
  const decoder = new TextDecoder();
  let count = 0;
  for await (const { body } of readMultipart(await send(`${origin}/${name}/bootstrap`))) {
    const text = decoder.decode(body).trim();
    // A part has the snapshot, or one message in each line.
    count += text.split("\n").flatMap((line) => JSON.parse(line)).length;
  }
  return count;
};

async function measure({ port, pid }: Running, loader: Loader): Promise<Figures> {
  const origin = `http://127.0.0.1:${port}`;
  await (await fetch(`${origin}/bench`, { method: "PUT" })).body?.cancel();
  const window = new Window([pid]);
  const passes: Figures[] = [];
  for (let pass = 0; pass < WARM_PASSES + PASSES; pass++) {
    const figures: Figures = {};
    for (const where of ["loopback", "link"]) {
      const name = `bench/${where}${pass}`, cache = new BrowserCache();
      await createBoard(`${origin}/${name}`);
      for (const load of ["first", "repeated"]) {
        using link = where === "link" ? await openLink(port, LINK) : undefined;
        const before = cache.requests, beganMs = performance.now();
        const count = await loader(`http://127.0.0.1:${link?.port ?? port}`, name, cache.fetch);
        figures[`${load}: ${where} ms`] = performance.now() - beganMs;
        if (count !== STROKES) throw new Error(`${name} has loaded with ${count} strokes`);
        if (!link) continue;
        figures[`${load}: kB`] = link.bytes / 1e3;
        figures[`${load}: requests`] = cache.requests - before;
      }
    }
    passes.push(figures);
  }
  return { ...medians(passes.slice(WARM_PASSES)), [OTHERS]: window.end().othersShare };
}

async function createBoard(url: string): Promise<void> {
  let seed = 1;
  const below = (limit: number) => (seed = seed * 48_271 % 2_147_483_647) % limit;
  const strokes = Array.from({ length: STROKES }, (_, n) => ({
    id: `stroke-${n}`,
    user: `user-${below(6)}`,
    color: ["black", "red", "blue"][below(3)],
    points: Array.from({ length: 8 }, () => [below(1_600), below(900)]),
  }));
  const state = strokes.slice(0, IN_SNAPSHOT);
  await write("PUT", url);
  await write("PUT", `${url}/snapshot/${await write("POST", url, state)}`, state);
  await write("POST", url, strokes.slice(IN_SNAPSHOT));
}

/** Returns the end of the stream. */
async function write(method: string, url: string, value?: unknown): Promise<string | null> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method, headers, body: JSON.stringify(value) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url} was answered ${response.status}: ${text}`);
  return response.headers.get("stream-next-offset");
}

/** Keeps the responses that have a tag, and revalidates them. */
class BrowserCache {
  requests = 0;
  readonly #stored = new Map<string, Response>();

  readonly fetch: typeof fetch = async (input, init) => {
    const { pathname, search } = new URL(String(input)), key = pathname + search;
    const stored = this.#stored.get(key), headers = new Headers(init?.headers);
    if (stored) headers.set("if-none-match", stored.headers.get("etag") ?? "");
    this.requests++;
    const response = await fetch(input, { ...init, headers });
    if (stored && response.status === 304) return stored.clone();
    const mayStore = !response.headers.get("cache-control")?.includes("no-store");
    if (mayStore && response.headers.has("etag")) this.#stored.set(key, response.clone());
    return response;
  };
}
