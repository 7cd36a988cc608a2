/** Loops that share responses, with a real server and a bad network on simulated time. */

import assert from "node:assert/strict";
import { Ursula, type UrsulaError } from "../../client/mod.ts";
import { pause } from "../../io/mod.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { isLong } from "../long.ts";
import { simulateGlobals } from "../sim/globals.ts";
import { SimRandom } from "../sim/random.ts";
import { failure } from "./answers.ts";

const SHARED = "/__ursula/live";
const SEEDS = isLong ? 200 : 5;
const JSON_TYPE = { "content-type": "application/json" };
const HOUR_MS = 3_600_000;

/** What is between the client and the server. */
interface Line {
  /** The longest delay of a request, and of each piece of a response. */
  delayMs?: number;
  /** How long a request for a shared response takes in addition. */
  openingMs?: number;
  /** The chance that a response breaks before each of its pieces. */
  breaks?: number;
  /** Whether responses are held back until they are complete. */
  buffers?: boolean;
  /** Whether their headers get through, and only their bodies are held back. */
  buffersBody?: boolean;
  /** Whether the user has reached its limit of connections. */
  isFull?: boolean;
}

/** A server and a client. By default, responses never get old, which would end a loop's stall. */
async function given(line: Line = {}, seed = 1, sseMaxAgeMs = HOUR_MS) {
  const node = await givenPlane({ sseMaxAgeMs, liveReadersMax: 100_000 });
  const { clock } = node;
  const random = new SimRandom(seed);
  const seen = { polls: 0, shared: 0, bytes: 0, open: 0, most: 0 };
  const delay = () => line.delayMs && pause(clock, random.next() * line.delayMs);

  const fetch: typeof globalThis.fetch = async (input, init = {}) => {
    const { pathname, search } = new URL(`${input}`);
    const isShared = pathname === SHARED;
    const { method = "GET", signal } = init;
    if (isShared) seen.shared++, seen.bytes += `${init.body}`.length;
    else if (search.includes("long-poll")) seen.polls++;
    await delay();
    if (isShared && line.openingMs) await pause(clock, line.openingMs);
    signal?.throwIfAborted();
    if (isShared && line.isFull) return failure(429, "connection_limit", { "retry-after": "1" });
    const response = await node.begin(method, pathname + search, init);
    const source = isShared ? response.body?.getReader() : undefined;
    if (!source) return response;
    seen.most = Math.max(seen.most, ++seen.open);
    void source.closed.finally(() => seen.open--);
    if (signal?.aborted) await source.cancel();
    signal?.addEventListener("abort", () => void source.cancel());
    const body = new ReadableStream<Uint8Array>({
      async pull(controller) {
        let { value } = await source.read();
        while (value && line.buffersBody) ({ value } = await source.read());
        await delay();
        if (!value) return controller.close();
        if (!random.chance(line.breaks ?? 0)) return controller.enqueue(value);
        await source.cancel();
        controller.error(new TypeError("it broke"));
      },
      cancel: () => source.cancel(),
    });
    if (line.buffers) return new Response(await new Response(body).bytes(), response);
    await delay();
    return new Response(body, response);
  };

  const globals = simulateGlobals({ clock, random: random.fork(), fetch });
  const ursula = new Ursula("http://node");
  const loops: { stop: AbortController; done: Promise<void> }[] = [];
  const counts = new Map<string, number>();
  const send = async (method: string, name: string, body?: string, headers = {}) => {
    const response = await node.ask(method, `/v1/stream/${name}`, body, {
      ...JSON_TYPE,
      ...headers,
    });
    assert.ok(response.ok, await response.text());
  };
  return {
    clock,
    random,
    seen,
    ursula,
    counts,
    create: (name: string) => send("PUT", name),
    close: (name: string) => send("POST", name, undefined, { "stream-closed": "true" }),
    /** The messages of each stream count from 0. */
    append(name: string) {
      const count = counts.get(name) ?? 0;
      counts.set(name, count + 1);
      return send("POST", name, `${count}`);
    },
    /** Starts a loop. */
    read(name: string, onMessage?: () => unknown) {
      const stop = new AbortController();
      const loop = { name, stop, got: [] as number[], isOver: false };
      const done = (async () => {
        for await (const message of ursula.stream<number>(name).open({ signal: stop.signal })) {
          loop.got.push(message);
          await onMessage?.();
        }
        loop.isOver = true;
      })().catch((reason) => assert.ok(stop.signal.aborted, reason));
      loops.push({ stop, done });
      return loop;
    },
    async [Symbol.asyncDispose]() {
      using _ = globals;
      for (const { stop } of loops) stop.abort();
      await clock.until(Promise.all(loops.map(({ done }) => done)));
      await clock.run(1_000);
      const { open } = seen;
      await node.close();
      assert.equal(open, 0, "responses are left");
    },
  };
}

const upTo = (length = 0) => Array.from({ length }, (_, at) => at);

Deno.test("loops that come and go get each message once, in order and soon", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const line = { delayMs: [1, 10, 60][seed % 3] ?? 0, breaks: seed % 2 * 0.02 };
    await using world = await given(line, seed, seed % 5 ? HOUR_MS : 1_000);
    const { clock, random, counts } = world;
    const open = upTo(seed % 4 ? 20 : 2).map((at) => `many/${at}`);
    for (const name of open) await world.create(name);
    const pick = <T>(all: readonly T[]) => all[Math.floor(random.next() * all.length)] as T;
    const nap = () => random.chance(0.05) && pause(clock, 200);
    const loops = open.map((name) => world.read(name, nap));
    for (let step = 0; step < 200; step++) {
      const name = pick(open);
      const roll = random.next();
      if (roll < 0.15) loops.push(world.read(name, nap));
      else if (roll < 0.28) pick(loops).stop.abort();
      else if (roll < 0.3 && open.length > 1) {
        await world.close(name);
        open.splice(open.indexOf(name), 1);
      } else await world.append(name);
      await clock.run(random.next() * 20);
    }
    line.breaks = 0;
    await clock.run(3_000);
    for (const name of open) await world.append(name);
    await clock.run(5_000);
    for (const { name, got, isOver, stop } of loops) {
      const count = stop.signal.aborted ? got.length : counts.get(name);
      assert.deepEqual(got, upTo(count), `seed ${seed}, ${name}`);
      if (!stop.signal.aborted) assert.equal(isOver, !open.includes(name), `seed ${seed}, ${name}`);
    }
  }
});

Deno.test("a loop keeps its stream if it joins a response that is being replaced", async () => {
  await using world = await given({ openingMs: 500 });
  const names = upTo(5).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  const loops = names.slice(0, 4).map((name) => world.read(name));
  await world.clock.run(1_000);
  // The next response lacks this stream, and the present one still has it.
  loops[3]?.stop.abort();
  world.read("a/4");
  await world.clock.run(100);
  const { got } = world.read("a/3");
  await world.clock.run(2_000);
  await world.append("a/3");
  await world.clock.run(100);
  assert.deepEqual(got, [0]);
});

Deno.test("a lone reader of a busy stream changes to an open response", async () => {
  await using world = await given({ delayMs: 2 });
  await world.create("a/1");
  const { got } = world.read("a/1");
  for (let at = 0; at < 100; at++) {
    await world.append("a/1");
    await world.clock.run(50);
  }
  assert.deepEqual(got, upTo(100));
  const { polls, shared } = world.seen;
  assert.ok(polls <= 5 && shared <= 2, `${polls} long-polls, ${shared} shared responses`);
});

Deno.test("a proxy that buffers never delays a lone reader, and others only at first", async () => {
  await using world = await given({ buffers: true });
  const names = upTo(5).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  const { got } = world.read("a/0");
  for (let count = 1; count <= 100; count++) {
    await world.append("a/0");
    await world.clock.run(1_000);
    assert.equal(got.length, count);
  }
  const loops = names.map((name) => world.read(name));
  await world.clock.run(70_000);
  for (const name of names) await world.append(name);
  await world.clock.run(20_000);
  assert.deepEqual(loops.map(({ got }) => got.length), [101, 1, 1, 1, 1]);
});

Deno.test("loops that meet a limit of connections wait for one, instead of asking for one each", async () => {
  const line = { isFull: true };
  await using world = await given(line);
  const names = upTo(10).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  const loops = names.map((name) => world.read(name));
  await world.clock.run(12_000);
  line.isFull = false;
  for (const name of names) await world.append(name);
  await world.clock.run(2_000);
  assert.deepEqual(loops.map(({ got }) => got), names.map(() => [0]));
  const { polls, shared, open } = world.seen;
  assert.ok(polls <= 2 && shared <= 20 && open === 1, JSON.stringify(world.seen));
});

Deno.test("one more stream costs about the same with many open ones, and a few responses carry all", async () => {
  await using world = await given();
  const { seen, clock } = world;
  const names = upTo(1_200).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  const loops = names.slice(0, 1_100).map((name) => world.read(name));
  await clock.run(1_000);
  const streamBytes = seen.bytes / loops.length;
  seen.bytes = 0;
  for (const name of names.slice(1_100)) {
    loops.push(world.read(name));
    await clock.run(100);
  }
  const repeats = seen.bytes / streamBytes / 100;
  assert.ok(repeats < 20, `each new stream takes as much as ${repeats} in one request`);
  for (const name of names) await world.append(name);
  await clock.run(1_000);
  assert.ok(loops.every(({ got }) => got.length === 1));
  assert.ok(seen.polls <= 2 && seen.most <= 6, `${seen.polls} long-polls, ${seen.most} responses`);
});

Deno.test("a busy stream that nobody reads any more leaves its response, but not at once", async () => {
  await using world = await given();
  const { seen, clock } = world;
  const names = upTo(22).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  const loops = names.map((name) => world.read(name));
  await clock.run(1_000);
  loops[21]?.stop.abort();
  for (const [events, responses] of [[5, 1], [50, 2]]) {
    for (const _ of upTo(events)) {
      await world.append("a/21");
      await clock.run(50);
    }
    assert.equal(seen.shared, responses);
  }
});

Deno.test("a loop that its program has dropped doesn't keep a response for ever", async () => {
  await using world = await given({}, 1, 60_000);
  await world.create("a/1");
  const messages = world.ursula.stream("a/1").open()[Symbol.asyncIterator]();
  for (const _ of upTo(10)) {
    const next = messages.next();
    await world.clock.run(100);
    await world.append("a/1");
    await world.clock.until(next);
  }
  assert.equal(world.seen.open, 1);
  await world.clock.run(61_000);
  assert.equal(world.seen.open, 0);
  await world.append("a/1");
  assert.equal((await world.clock.until(messages.next())).value, 10);
  await messages.return();
});

Deno.test("follow() names many streams less often than a few", async () => {
  for (const [count, requests] of [[50, 11], [500, 3]] as const) {
    await using world = await given({}, 1, 10_000);
    for (const at of upTo(count)) await world.create(`a/${at}`);
    const messages = world.ursula.follow("a/*")[Symbol.asyncIterator]();
    const next = messages.next();
    await world.clock.run(110_000);
    assert.equal(world.seen.shared, requests);
    await world.append("a/7");
    assert.equal((await world.clock.until(next)).value?.stream, "a/7");
    await messages.return();
  }
});

Deno.test("follow() gets many streams through a proxy that buffers, if responses are short", async () => {
  await using world = await given({ buffers: true }, 1, 5_000);
  for (const at of upTo(700)) await world.create(`a/${at}`);
  await world.append("a/7");
  const messages = world.ursula.follow("a/*", { from: "-1" })[Symbol.asyncIterator]();
  assert.equal((await world.clock.until(messages.next(), 60_000)).value?.stream, "a/7");
  await messages.return();
});

for (const fault of ["buffers", "buffersBody"] as const) {
  Deno.test(`after a fallback, four readers keep polling beside one attempt (${fault})`, async () => {
    const line: Line = { [fault]: true };
    await using world = await given(line);
    const { clock, seen } = world;
    const names = upTo(4).map((at) => `a/${at}`);
    for (const name of names) await world.create(name);
    const loops = names.map((name) => world.read(name));
    await clock.run(55_000);
    const { shared } = seen;
    seen.most = 0;
    for (let count = 1; count <= 200; count++) {
      await world.append("a/0");
      await clock.run(1_000);
      assert.equal(loops[0]?.got.length, count);
    }
    assert.ok(seen.shared > shared && seen.shared <= shared + 3, `${seen.shared - shared} tries`);
    assert.equal(seen.most, 1);

    line[fault] = false;
    await clock.run(150_000);
    const { polls } = seen;
    for (const name of names) await world.append(name);
    await clock.run(30_000);
    assert.deepEqual(loops.map(({ got }) => got.length), [201, 1, 1, 1]);
    assert.deepEqual([seen.polls, seen.open], [polls, 1]);
  });

  Deno.test(`follow(), signals and presence say why nothing arrives (${fault})`, async () => {
    const line: Line = { [fault]: true };
    await using world = await given(line);
    await world.create("a/1");
    const stop = new AbortController();
    const heard: (UrsulaError | undefined)[][] = [[], [], []];
    const options = (at: number) => ({
      signal: stop.signal,
      onWait: (reason: UrsulaError | undefined) => heard[at]?.push(reason),
    });
    const stream = world.ursula.stream("a/1");
    const loops = Promise.allSettled([
      Array.fromAsync(new Ursula("http://node", { retryMs: HOUR_MS }).follow("a/*", options(0))),
      Array.fromAsync(stream.signals("cursors").open(options(1))),
      Array.fromAsync(stream.signals("people").presence({}, options(2))),
    ]);
    await world.clock.run(120_000);
    const blocked = heard.map((reasons) => reasons.map((reason) => reason?.message));
    line[fault] = false;
    await world.clock.run(120_000);
    stop.abort();
    await world.clock.until(loops);
    for (const messages of blocked) {
      assert.equal(messages.length, 1, JSON.stringify(blocked));
      assert.match(`${messages[0]}`, /a proxy holds .* exempt/);
    }
    const codes = heard.map((reasons) => reasons.map((reason) => reason?.code));
    assert.deepEqual(codes, heard.map(() => ["unreachable", undefined]));
  });
}

Deno.test("after a fallback, five readers stop polling while a response is tried", async () => {
  await using world = await given({ buffers: true });
  const { clock, seen } = world;
  const names = upTo(5).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  for (const name of names) world.read(name);
  await clock.run(30_000);
  const { shared, polls } = seen;
  while (seen.shared === shared) await clock.run(100);
  assert.ok(seen.polls > polls);
  const before = seen.polls;
  await clock.run(10_000);
  assert.deepEqual([seen.polls, seen.open], [before, 2]);
});

Deno.test("after a fallback, readers give up their long-polls for a limit of connections", async () => {
  const line = { buffers: true, isFull: false };
  await using world = await given(line);
  const names = upTo(4).map((at) => `a/${at}`);
  for (const name of names) await world.create(name);
  for (const name of names) world.read(name);
  await world.clock.run(30_000);
  line.isFull = true;
  await world.clock.run(100_000);
  const { polls } = world.seen;
  await world.clock.run(60_000);
  assert.equal(world.seen.polls, polls);
});
