/** How many messages a core folds per second. @module */

import { cpuUsage } from "node:process";
import * as Y from "yjs";
import { type Fold, FoldExecutor } from "../../folds/mod.ts";
import { SystemClock } from "../../io/clock.ts";
import { exampleModule } from "../../tests/folds/modules.ts";
import { type Figures, medians, type Sample } from "../samples.ts";
import type { Scenario, Settings } from "./scenario.ts";

const STATE_BYTES = 100 * 1024;
const KEYS = 1_000;
const BATCHES = [10, 100, 1_000];
/** Messages that are prepared; they are folded again and again. */
const MESSAGES = 10_000;

const RATE = "messages per second of CPU time";

const encoder = new TextEncoder();

/** A fold with messages that keep its state at about 100 KiB. */
interface Work {
  readonly name: string;
  readonly fold: Fold;
  readonly messages: readonly Uint8Array[];
}

function jsonMessages(toJson: (key: string, value: unknown) => unknown): Uint8Array[] {
  return Array.from({ length: MESSAGES }, (_, at) => {
    const value = { at, name: "x".repeat(STATE_BYTES / KEYS - 40) };
    return encoder.encode(JSON.stringify(toJson(`user:${at * 7 % KEYS}`, value)));
  });
}

/** Somebody writes a text, ten characters at a time, and goes to another place now and then. */
function yjsMessages(): Uint8Array[] {
  const messages: Uint8Array[] = [];
  const document = new Y.Doc();
  // All updates are shorter than 128 bytes, so their length is one byte.
  document.on("update", (update: Uint8Array) => {
    messages.push(Uint8Array.of(update.length, ...update));
  });
  const text = document.getText("text");
  for (let at = 0; messages.length < MESSAGES; at += 10) {
    if (messages.length % 10 === 0) at = messages.length * 7 % (text.length + 1);
    text.insert(at, "ten chars ");
  }
  return messages;
}

async function works(executor: FoldExecutor): Promise<Work[]> {
  const small = await executor.check(await exampleModule("balance"));
  const large = await executor.check(await exampleModule("last_messages"));
  const line = encoder.encode("x".repeat(STATE_BYTES / 100));
  return [
    {
      name: "json-merge-patch",
      fold: "json-merge-patch",
      messages: jsonMessages((key, value) => ({ [key]: value })),
    },
    {
      name: "latest-by-key",
      fold: "latest-by-key",
      messages: jsonMessages((key, value) => ({ key, value })),
    },
    { name: "yjs", fold: "yjs", messages: yjsMessages() },
    {
      name: "module with a state of 10 bytes",
      fold: small.module,
      messages: Array.from({ length: MESSAGES }, (_, at) => encoder.encode(String(at))),
    },
    {
      name: "module",
      fold: large.module,
      messages: Array.from({ length: MESSAGES }, () => line),
    },
  ];
}

async function measure(
  executor: FoldExecutor,
  { fold, messages }: Work,
  start: Uint8Array,
  size: number,
  seconds: number,
): Promise<Figures> {
  let state = start, folded = 0;
  const began = performance.now(), cpuBefore = cpuUsage();
  while (performance.now() - began < seconds * 1000) {
    const from = folded % MESSAGES;
    const result = await executor.fold({
      fold,
      state,
      messages: messages.slice(from, from + size),
    });
    if (result.failure !== undefined) throw new Error(result.failure.detail);
    state = result.state;
    folded += result.folded;
  }
  const { user, system } = cpuUsage(cpuBefore);
  return {
    [RATE]: folded / (user + system) * 1e6,
    "state KiB": state.length / 1024,
  };
}

async function samples(executor: FoldExecutor, settings: Settings): Promise<Sample[]> {
  const found: Sample[] = [];
  for (const work of await works(executor)) {
    const { fold, messages, name } = work;
    const { state } = await executor.fold({ fold, state: new Uint8Array(), messages });
    for (const size of BATCHES) {
      const subject = `${name}, ${size} at once`;
      const rounds: Figures[] = [];
      for (let round = 0; round < settings.rounds; round++) {
        rounds.push(await measure(executor, work, state, size, settings.seconds));
      }
      settings.progress(`${subject}: ${Math.round(medians(rounds)[RATE] ?? 0)}/s`);
      found.push({ subject, figures: medians(rounds), rounds, failures: [] });
    }
  }
  return found;
}

/** No budget: the figures stand in the documentation. */
export const folds: Scenario = {
  name: "folds",
  about: "messages that a core folds into states of 100 KiB",
  async run(settings) {
    const clock = new SystemClock();
    const executor = new FoldExecutor({ clock });
    try {
      return { samples: await samples(executor, settings), verdicts: [] };
    } finally {
      executor.close();
      clock.close();
    }
  },
};
