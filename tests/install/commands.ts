/**
 * Runs the commands of installations.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

/** The folder of the checkout, with a slash at the end. */
export const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));
/** Lets requests to other machines fail. */
export const OFFLINE = {
  HTTP_PROXY: "http://127.0.0.1:9",
  HTTPS_PROXY: "http://127.0.0.1:9",
  NO_PROXY: "127.0.0.1,localhost",
};

const INSTALL_MS_MAX = 300_000;

/** Runs a command and returns its output. */
export async function run(cwd: string, command: readonly string[], env = {}): Promise<string> {
  const [program = "", ...args] = command, signal = AbortSignal.timeout(INSTALL_MS_MAX);
  const { success, stdout, stderr } = await new Deno.Command(program, {
    args,
    cwd,
    env: { NO_COLOR: "1", ...env },
    stdin: "null",
    signal,
  }).output();
  const text = new TextDecoder();
  // Some programs exit with 0 when they are stopped.
  assert.ok(!signal.aborted, `${command.join(" ")} took more than ${INSTALL_MS_MAX} ms`);
  assert.ok(success, `${command.join(" ")}\n${text.decode(stdout)}\n${text.decode(stderr)}`);
  return text.decode(stdout);
}

/** The `console` blocks of a page from a heading on, as scripts for the checkout at `root`. */
export async function documentedCommands(
  page: string,
  heading: string,
  root: string = ROOT,
): Promise<string[]> {
  const text = await Deno.readTextFile(ROOT + page);
  return Array.from(
    text.slice(text.indexOf(`# ${heading}\n`)).matchAll(/^```console\n([^]*?)^```$/gm),
    ([, block = ""]) => block.replaceAll(/^\$ /gm, "").replace("/path/to/ursula", `'${root}'`),
  );
}
