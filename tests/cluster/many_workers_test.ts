import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually, pause } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { withCluster } from "./cluster_case.ts";
import { simulate } from "./simulation.ts";

const CHATS = 500;
const WORKERS = 20;
const MESSAGES = isLong ? 2_000 : 200;
const LEASE_MS = 5_000;
const DONE_MS_MAX = 900_000;

const isPoison = (message: number): boolean => message % 97 === 5;

Deno.test(`${WORKERS} workers answer ${CHATS} chats while they hang and nodes fail, and only give up the poison`, () =>
  simulate(({ random }) =>
    withCluster({ groups: 4 }, async (cluster) => {
      const urls = cluster.nodes.map(({ url }) => url),
        ursula = new Ursula(urls, { retryMs: Infinity });
      const bot = ursula.subscription("bot");
      await bot.create({
        pattern: "chats/*",
        concurrency: WORKERS,
        maxAttempts: 3,
        deadLetterStream: "work/failures",
        leaseMs: LEASE_MS,
      });
      const processed = new Set<number>(), stop = new AbortController();
      const working = Array.from({ length: WORKERS }, () => {
        let frozen: Promise<unknown> = Promise.resolve();
        const own = new Ursula(urls, {
          retryMs: Infinity,
          fetch: (url, init) => frozen.then(() => fetch(url, init)),
        });
        return own.subscription("bot").work<number>(async ({ messages }) => {
          if (random.chance(0.02)) await (frozen = pause(3 * LEASE_MS));
          // From 0.1 to 5 s, most of them short.
          await pause(100 * 50 ** random.next());
          if (messages.some(isPoison)) throw new Error("poison");
          for (const message of messages) processed.add(message);
        }, { concurrency: 1, signal: stop.signal, onError: () => {} });
      });
      const all = Array.from({ length: MESSAGES }, (_, at) => at);
      for (const message of all) {
        const chat = ursula.stream(`chats/${random.below(CHATS)}`);
        await chat.create();
        await chat.append(message);
        if (message % 100 !== 99) continue;
        const node = cluster.node(1 + random.below(3)), isKilled = random.chance(0.5);
        await (isKilled ? node.kill() : node.pause());
        await pause(random.next() * 5_000);
        await (isKilled ? node.start() : node.continue());
      }
      await eventually(
        async () => {
          await pause(1_000);
          const info = await bot.info();
          return info !== undefined && info.waiting + info.running + info.failing === 0;
        },
        "all work is done",
        DONE_MS_MAX,
      );
      stop.abort();
      await Promise.all(working);
      const letters = await Array.fromAsync(bot.failed(), ({ message }) => message);
      assert.deepEqual(letters.sort(), all.filter(isPoison).sort());
      assert.deepEqual(all.filter((message) => !processed.has(message)), all.filter(isPoison));
    })
  ));
