import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { simulateGlobals } from "../../tests/sim/globals.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import type { Machine } from "../machine.ts";
import type { Screen } from "../output.ts";
import { Interruption } from "./interruption.ts";

/** Returns what happens after signals that are ten seconds apart, with the time in ms. */
async function eventsAfter(
  signals: ("SIGINT" | "SIGTERM")[],
  input: Partial<Machine> = {},
): Promise<string[]> {
  const clock = new SimClock(), events: string[] = [], startMs = clock.monotonicMs();
  using _globals = simulateGlobals({ clock, random: new SimRandom(1), fetch });
  const record = (event: string): void =>
    void events.push(`${clock.monotonicMs() - startMs} ${event}`);
  const machine: Partial<Machine> = {
    ...input,
    exit: (code) => record(`exit ${code}`),
    onInterrupt(listener) {
      for (const [at, signal] of signals.entries()) {
        clock.setTimer(at * 10_000, () => listener(signal));
      }
      return () => {};
    },
  };
  const screen = { note: () => Promise.resolve(record("note")) } as Partial<Screen> as Screen;
  using interruption = new Interruption({ machine: machine as Machine, screen });
  interruption.stop.addEventListener("abort", () => record("stop"));
  await clock.run(120_000);
  return events;
}

Deno.test("Interruption gives a pipe a minute after Ctrl-C, and seconds after SIGTERM", async () => {
  assert.deepEqual(await eventsAfter(["SIGINT"]), ["1000 note", "60000 stop"]);
  assert.deepEqual(await eventsAfter(["SIGTERM"]), ["1000 note", "5000 stop"]);
});

Deno.test("Interruption doesn't wait for a terminal or a file", async () => {
  for (const input of [{ isInteractive: true }, { isInputFile: true }]) {
    assert.deepEqual(await eventsAfter(["SIGINT"], input), ["1000 stop"]);
  }
});

Deno.test("Interruption stops at a second signal, and exits if the command hangs", async () => {
  assert.deepEqual(await eventsAfter(["SIGINT", "SIGTERM"]), [
    "1000 note",
    "10000 stop",
    "11000 exit 130",
  ]);
});
