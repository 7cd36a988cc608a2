import assert from "node:assert/strict";
import { VirtualTime } from "../tests/client/virtual_time.ts";
import { capturedOutput } from "../tests/ctl/ctl.ts";
import { Context } from "./context.ts";
import { LongCommand, type LongCommandOptions } from "./long_command.ts";
import type { Machine } from "./machine.ts";
import { pause } from "./time.ts";

function given(options: Partial<LongCommandOptions> = {}) {
  const { written, ...outputs } = capturedOutput({});
  const listeners: Parameters<Machine["onInterrupt"]>[0][] = [];
  const exits: number[] = [];
  const machine: Partial<Machine> = {
    ...outputs,
    env: () => undefined,
    exit: (code) => void exits.push(code),
    onInterrupt(listener) {
      listeners.push(listener);
      return () => listeners.pop();
    },
  };
  const context = new Context(machine as Machine, {});
  const command = new LongCommand(context, { nextStep: () => "run this again", ...options });
  return { command, screen: context.screen, written, listeners, exits };
}

Deno.test("LongCommand prints the progress every ten seconds without a terminal, until it ends", async () => {
  using time = new VirtualTime();
  const { command, screen, written, listeners } = given();
  screen.progress("1 of 3");
  await time.until(pause(25_000));
  command[Symbol.dispose]();
  assert.match(written.stderr, /^(after .*: 1 of 3\n){2}$/);
  assert.deepEqual([time.pending, listeners], [0, []]);
});

Deno.test("LongCommand says the next step before an interruption ends it", async () => {
  const { command, written, listeners: [interrupt], exits } = given();
  using _command = command;
  await interrupt?.("SIGTERM");
  assert.deepEqual([written.stderr, exits], ["interrupted: run this again\n", [143]]);
});

Deno.test("LongCommand lets a command stop by itself after the first interruption", async () => {
  const { command, written, listeners: [interrupt], exits } = given({ stopping: "soon" });
  using _command = command;
  await interrupt?.();
  assert.deepEqual([command.isInterrupted, exits], [true, []]);
  await interrupt?.();
  assert.equal(written.stderr, "interrupted: soon\ninterrupted: run this again\n");
  assert.deepEqual(exits, [130]);
});
