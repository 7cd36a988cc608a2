/**
 * Runs a driver as a process, with its lines on standard input and output.
 *
 * @module
 */

import type { Launch } from "../driver.ts";

/** @param env added to the variables of this process */
export function inProcess(
  [program = "", ...args]: readonly string[],
  env?: Record<string, string>,
): Launch {
  return ({ onLine, onCrash }) => {
    const pipes = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    const child = new Deno.Command(program, { args, env, ...pipes }).spawn();
    const input = child.stdin.getWriter();
    const errors = new Response(child.stderr).text();
    const ended = Promise.all([child.status, errors, readLines(child.stdout, onLine)])
      .then(([{ code }, errors]) => onCrash(`exit code ${code}\n${errors}`));
    return {
      // A write only fails after the exit, which is reported with its cause.
      send: (line) => void input.write(new TextEncoder().encode(`${line}\n`)).catch(() => {}),
      async [Symbol.asyncDispose]() {
        try {
          child.kill("SIGKILL");
        } catch {
          // The process has already ended.
        }
        await input.abort();
        await ended;
      },
    };
  };
}

/** Passes on each complete line. */
export async function readLines(
  source: AsyncIterable<Uint8Array>,
  onLine: (line: string) => void,
): Promise<void> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of source) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onLine(line);
  }
}
