/**
 * How a real `ursulactl copy --follow` ends after signals.
 *
 * These tests don't use `kill()` of `node:child_process`: after it, Deno reports that the signal has
 * ended the child, whatever its exit code was.
 */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { ON_DENO, onNode } from "../nodejs/program.ts";
import { must, Relay, startSmall } from "./copies.ts";

Deno.test.sanitizer({ ops: false, resources: false });

/** A process that has caught up with its source. */
interface Following {
  readonly child: Deno.ChildProcess;
  readonly source: Relay;
  /** Resolves as soon as the process has printed this. */
  printed(text: string): Promise<true>;
}

/** Returns the exit code of a copy that `stop` ends. */
async function exitCodeOf(
  command: readonly string[],
  stop: (following: Following) => Promise<void>,
): Promise<number> {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using source = new Relay(from);
  await must(from, "PUT", "/users");
  await must(from, "PUT", "/users/kim", {}, "hello");
  const [program = "", ...first] = command.map((part) => part.replace(/mod\.ts$/, "ctl/mod.ts"));
  const args = [...first, "copy", source.url, to.url, "--follow"];
  await using child = new Deno.Command(program, { args, stdout: "piped", stderr: "piped" }).spawn();
  let output = "";
  const reading = Promise.all([child.stdout, child.stderr].map(async (pipe) => {
    for await (const text of pipe.pipeThrough(new TextDecoderStream())) output += text;
  }));
  const printed = (text: string): Promise<true> =>
    eventually(() => Promise.resolve(output.includes(text)), text);
  await printed("caught up");
  await stop({ child, source, printed });
  await reading;
  const { code, signal } = await child.status;
  assert.equal(signal, null, output);
  assert.equal(output.includes("the target has everything"), code === 0, output);
  return code;
}

/** Holds requests back until it is disposed. */
function stall(relay: Relay): Disposable {
  const { promise, resolve } = Promise.withResolvers<void>();
  relay.intercept = (_, pass) => promise.then(pass);
  return { [Symbol.dispose]: resolve };
}

const RUNTIMES = { Deno: ON_DENO, ...isLong && { Node: await onNode() } };

for (const [runtime, command] of Object.entries(RUNTIMES)) {
  Deno.test(`on ${runtime}, copy --follow exits with 0 if one stop arrives as two signals`, async () => {
    const code = await exitCodeOf(command, async ({ child, source, printed }) => {
      using _stall = stall(source);
      // The system could merge two signals of the same kind.
      child.kill("SIGINT");
      child.kill("SIGTERM");
      await printed("copying the last changes");
    });
    assert.equal(code, 0);
  });

  Deno.test(`on ${runtime}, copy --follow exits with 1 if it misses the last changes`, async () => {
    const code = await exitCodeOf(command, async ({ child, source, printed }) => {
      source.intercept = () => Promise.resolve(new Response(null, { status: 403 }));
      child.kill("SIGINT");
      await printed("failed: ");
    });
    assert.equal(code, 1);
  });

  Deno.test(`on ${runtime}, copy --follow exits with 130 after a second Ctrl-C`, async () => {
    const code = await exitCodeOf(command, async ({ child, source, printed }) => {
      using _stall = stall(source);
      child.kill("SIGINT");
      await printed("copying the last changes");
      await pause(600);
      child.kill("SIGINT");
      await child.status;
    });
    assert.equal(code, 130);
  });
}
