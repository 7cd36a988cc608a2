/**
 * Runs the commands that the console shows, as a user would.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { fileURLToPath } from "node:url";
import type { Locator } from "playwright-core";
import { quoted } from "../../protocol/shell.ts";

const CTL = fileURLToPath(new URL("../../ctl/mod.ts", import.meta.url));
/** Makes curl fail after an error response, and provides `ursulactl`. */
const PRELUDE = `curl() { exec curl -sS --fail "$@"; }
ursulactl() { ${quoted(Deno.execPath())} run -A ${quoted(CTL)} "$@"; }`;

/** Returns the last command in a part of the page, once it has a text. */
export async function commandIn(part: Locator, text: string): Promise<string> {
  const command = part.getByLabel("Command", { exact: true }).filter({ hasText: text }).last();
  return await command.textContent() ?? "";
}

/**
 * Runs a command that must succeed. A live read is ended once it has caught up.
 *
 * @returns the file that it has written, or else its output
 */
export async function runCommand(command: string, token = ""): Promise<Buffer> {
  await using after = new AsyncDisposableStack();
  const cwd = await Deno.makeTempDir({ prefix: "ursula-console-" });
  after.defer(() => Deno.remove(cwd, { recursive: true }));
  const child = new Deno.Command("sh", {
    args: ["-c", `${PRELUDE}\n${command}`],
    cwd,
    env: { TOKEN: token },
    stdout: "piped",
  }).spawn();
  const pieces: Uint8Array[] = [];
  let isLive = false;
  for await (const piece of child.stdout) {
    pieces.push(piece);
    isLive = command.includes("live=sse") && Buffer.concat(pieces).includes('"upToDate":true');
    if (isLive) break;
  }
  if (isLive) child.kill();
  const { success } = await child.status, output = Buffer.concat(pieces);
  assert.ok(success || isLive, `${command}: ${output.subarray(0, 500)}`);
  const [file] = await Array.fromAsync(Deno.readDir(cwd));
  return file === undefined ? output : Buffer.from(await Deno.readFile(`${cwd}/${file.name}`));
}

/** Runs the command with a text in a part of the page, and returns its output. */
export async function runShown(part: Locator, text: string): Promise<string> {
  return (await runCommand(await commandIn(part, text))).toString();
}
