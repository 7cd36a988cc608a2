/**
 * Installs the suite and vitest from npm, with the versions in `npm/package-lock.json`. They are
 * installed in the user's cache directory, once for each version of the lock file.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { cached } from "../cached.ts";

/**
 * The test file for vitest. It must be next to the installed packages, because Node and Deno only
 * resolve its imports there.
 */
const SUITE = `import { runConformanceTests } from "@durable-streams/server-conformance-tests";
import { subscribe } from "node:diagnostics_channel";

const { URSULA_SUITE_URL, URSULA_SUITE_RUNTIME, URSULA_SUITE_LONG_POLL_MS } = process.env;
const runtime = globalThis.Deno === undefined ? "node" : "deno";
if (runtime !== URSULA_SUITE_RUNTIME) throw new Error("run by " + runtime);

// With HTTPS, the point is HTTP/2, so a runtime that falls back to HTTP/1.1 must not pass.
if (runtime === "node" && URSULA_SUITE_URL.startsWith("https:")) {
  let protocol;
  subscribe("undici:client:connected", ({ socket }) => protocol ??= socket.alpnProtocol);
  await (await fetch(URSULA_SUITE_URL + "/healthz")).text();
  if (protocol !== "h2") throw new Error("fetch() uses " + protocol);
}

runConformanceTests({
  baseUrl: URSULA_SUITE_URL,
  longPollTimeoutMs: Number(URSULA_SUITE_LONG_POLL_MS),
  subscriptions: true,
});
`;

/** Name of the test file in the directory of {@linkcode installSuite}. */
export const SUITE_FILE = "suite.test.mjs";

/** Prepares the directory and returns its path. */
export async function installSuite(): Promise<string> {
  const source = fileURLToPath(new URL("./npm", import.meta.url));
  const manifest = await Deno.readTextFile(`${source}/package.json`);
  const lock = await Deno.readTextFile(`${source}/package-lock.json`);
  const hash = createHash("sha256").update(manifest).update(lock).digest("hex").slice(0, 12);
  const folder = await cached(`conformance-${hash}`, async (building) => {
    await Deno.writeTextFile(`${building}/package.json`, manifest);
    await Deno.writeTextFile(`${building}/package-lock.json`, lock);
    console.log("installing the suite from npm");
    await npmCi(building);
  });
  await Deno.writeTextFile(`${folder}/${SUITE_FILE}`, SUITE);
  return folder;
}

async function npmCi(folder: string): Promise<void> {
  const npm = Deno.build.os === "windows" ? "npm.cmd" : "npm";
  const { code } = await new Deno.Command(npm, {
    args: ["ci", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"],
    cwd: folder,
    stdin: "null",
    stdout: "inherit",
    stderr: "inherit",
  }).output();
  if (code !== 0) throw new Error(`npm ci failed with exit code ${code}`);
}
