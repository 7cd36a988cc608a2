/**
 * Causes random faults between servers and a browser, in an order that a seed determines.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { bundle } from "../client/bundle.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { pause, random } from "../crash/random.ts";
import { eventually } from "../eventually.ts";
import { openPage } from "../http/browser.ts";
import { isLong } from "../long.ts";
import { type Faults, networkFaults, openRoute } from "./network.ts";
import type { Message, Page, Seen, Written } from "./page.ts";

/** This stream always exists. The other one is deleted and created again. */
const KEPT = "faults/kept";
const RENEWED = "faults/renewed";
const PACE_MS = 50;
/**
 * Maximum time until pages have all messages after the last fault. A response can still go silent
 * after it, and it takes up to 25 s to notice that.
 */
const SETTLE_MS_MAX = 90_000;
const LOAD = `await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })));`;

/** A run: pages read and write during faults, and must have all messages at the end. */
export async function runFaults(cluster: Cluster, seed: number, seconds: number): Promise<void> {
  const next = random(seed);
  const pick = <T>(items: readonly T[]) => items[Math.floor(next() * items.length)] as T;
  const direct = new Ursula(cluster.nodes.map(({ url }) => url));
  const kept = direct.stream<Message>(KEPT);
  const renewed = direct.stream<Message>(RENEWED);
  for (const stream of [kept, renewed]) {
    await stream.delete();
    await stream.create();
  }

  await using resources = new AsyncDisposableStack();
  const through = (target: () => string) => openRoute(resources, target);
  const nodes = cluster.nodes.map(({ url }) => through(() => url));
  const urls = nodes.map(({ url }) => url);
  const balanced = Array.from({ length: 2 }, () => through(() => pick(cluster.running).url));
  const [events, official] = balanced.map(({ url }) => `${url}/v1/stream/`);

  const browser = resources.use(await openPage(SETTLE_MS_MAX));
  await browser.evaluate(LOAD, await bundle(new URL("./page.ts", import.meta.url)));
  const call = <Name extends keyof Page>(
    name: Name,
    ...args: Page[Name] extends (...args: infer Args) => unknown ? Args : never
  ) => browser.evaluate(`await page[url.name](...url.args)`, { name, args });
  await call("read", "client, kept", urls, KEPT);
  await call("read", "client, renewed", urls, RENEWED);
  await call("listen", "EventSource, kept", events + KEPT);
  await call("listen", "EventSource, renewed", events + RENEWED);
  await call("follow", "official long-poll, kept", official + KEPT, "long-poll");
  await call("follow", "official sse, kept", official + KEPT, "sse");
  await call("write", "page, kept", urls, KEPT, PACE_MS);
  await call("write", "page, renewed", urls, RENEWED, PACE_MS);

  const faults: string[] = [];
  const startMs = performance.now();
  let life = 0;
  const actions: Faults = {
    ...networkFaults(cluster, nodes, balanced, next),
    "a new stream": async () => {
      life++;
      await renewed.delete();
      await pause(pick([0, 0, 300]));
      await renewed.create();
      const count = Math.floor(next() * 100);
      const messages = Array.from(
        { length: count },
        (_, count) => ({ writer: "test", count, life }),
      );
      await Promise.all(messages.map((message) => renewed.append(message)));
    },
  };
  const names = Object.keys(actions);
  while (performance.now() - startMs < seconds * 1000) {
    const name = pick(names);
    faults.push(`${((performance.now() - startMs) / 1000).toFixed(1)} s: ${name}`);
    await actions[name]?.();
    await pause(next() * 500);
  }
  for (const { link } of [...nodes, ...balanced]) link.delayMs = 0;

  // Otherwise, it takes up to 25 s to detect dead connections.
  if (!isLong) await browser.value("void dispatchEvent(new Event('online'))");

  const settled = performance.now();
  try {
    await call("stop");
    console.log(`  writers ended after ${Math.round(performance.now() - settled)} ms`);
    const contents: Record<string, Message[]> = {};
    for (const name of [KEPT, RENEWED]) {
      contents[name] = await Array.fromAsync(direct.stream<Message>(name).open({ live: false }));
    }
    const written = await browser.value("page.written") as Page["written"];
    assertWritten(contents[KEPT] ?? [], written["page, kept"] ?? [], true);
    assertWritten(contents[RENEWED] ?? [], written["page, renewed"] ?? [], false);
    const expected = (name: string) => contents[name.endsWith("kept") ? KEPT : RENEWED] ?? [];
    const isLate = ([name, { messages }]: [string, Seen]) =>
      JSON.stringify(messages) !== JSON.stringify(expected(name));
    let late: [string, Seen][] = [];
    const areComplete = async () => {
      late = Object.entries(await browser.value("page.seen") as Page["seen"]).filter(isLate);
      return late.length === 0;
    };
    const report = () =>
      late.map(([name, { messages, restarts, errors }]) =>
        `${name}: ${messages.length} of ${expected(name).length} messages, ` +
        `${restarts} restarts, ${errors.slice(-3)}; ${difference(messages, expected(name))}`
      ).join("\n");
    const leftMs = Math.max(0, Math.round(settled + SETTLE_MS_MAX - performance.now()));
    await eventually(areComplete, report, leftMs, 100);
    console.log(`  pages were complete after ${Math.round(performance.now() - settled)} ms`);
  } catch (error) {
    throw new Error(`URSULA_FAULTS_SEED=${seed}\n${faults.join("\n")}\n${error}`, { cause: error });
  }
}

/** Checks that each successful append is stored once and in order. */
function assertWritten(stored: Message[], results: Written[], isKept: boolean): void {
  const counts = stored.filter(({ writer }) => writer.startsWith("page")).map(({ count }) => count);
  const sorted = counts.toSorted((a, b) => a - b);
  assert.deepEqual(counts, sorted, "messages are in the order of their calls");
  assert.equal(new Set(counts).size, counts.length, "no message is stored twice");
  for (const { count, error, maybeApplied } of results) {
    if (isKept) assert.equal(error, undefined, `append ${count}`);
    else if (error && !maybeApplied) assert.ok(!counts.includes(count), `${count}: ${error}`);
  }
  if (isKept) assert.equal(counts.length, results.length, "all messages are stored");
}

function difference(messages: Message[], expected: Message[]): string {
  const at = expected.findIndex((message, at) =>
    JSON.stringify(message) !== JSON.stringify(messages[at])
  );
  return `number ${at} is ${JSON.stringify(messages[at])}, not ${JSON.stringify(expected[at])}`;
}
