// @ts-check
/**
 * Runs Deno with this script's arguments, and stops it when npm is stopped.
 *
 * The first run gets Deno through `npx`, and keeps a copy in `dist/`. Later runs use that, because
 * `npx` asks the registry each time, and takes longer than a start of the server.
 *
 * @module
 */

import { execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { copyFile, mkdir, rename, rm } from "node:fs/promises";
import { constants } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { onNpmEnd } from "../../io/npm.js";
import { ROOT } from "./convert.js";

const VERSION = "2.9.11";
const isWindows = process.platform === "win32";
const FOLDER = join(ROOT, "dist", `deno-${VERSION}-${process.platform}-${process.arch}`);
const COPY = join(FOLDER, isWindows ? "deno.exe" : "deno");

const npm = new AbortController();
// Begin to watch before the download, which can take minutes.
const unwatch = onNpmEnd(() => npm.abort());
const deno = existsSync(COPY) ? COPY : await keep(download());
if (npm.signal.aborted) process.exit(1);

const child = spawn(deno, process.argv.slice(2), {
  stdio: "inherit",
  env: { ...process.env, DENO_NO_UPDATE_CHECK: "1" },
});
child.on("error", ({ message }) => {
  console.error(`Cannot run Deno: ${message}. To get it again, delete ${FOLDER}`);
  process.exit(1);
});
npm.signal.addEventListener("abort", () => child.kill("SIGTERM"));
for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM", "SIGHUP"])) {
  process.on(signal, () => {
    // A second signal would end the server before it has finished its requests. SIGHUP only
    // reloads it.
    if (signal !== "SIGHUP") unwatch();
    // On Windows, the console tells every process, and `kill()` would leave it no time.
    if (!isWindows) child.kill(signal);
  });
}
// Without a listener, this signal opens Node's debugger.
if (!isWindows) process.on("SIGUSR1", () => {});

const [code, signal] = /** @type {[number | null, keyof typeof constants.signals]} */ (
  await once(child, "exit")
);
process.exit(code ?? 128 + constants.signals[signal]);

/** Returns the path of Deno in npm's cache. Exits if npm can't get it. */
function download() {
  console.error(`Getting Deno ${VERSION} and the server's packages from npm, only this once.`);
  try {
    return askNpx("--prefer-offline --fetch-retries=0", "ignore");
  } catch {
    // The cached list of versions may be too old, or the network may need more attempts.
  }
  try {
    return askNpx("", "inherit");
  } catch {
    console.error("npm could not get Deno. The first start needs access to the npm registry.");
    process.exit(1);
  }
}

/**
 * @param {string} flags for `npx`
 * @param {"ignore" | "inherit"} stderr
 */
function askNpx(flags, stderr) {
  const script = "console.log(Deno.execPath())";
  const command = `npx --yes ${flags} deno@${VERSION} eval --no-config "${script}"`;
  const printed = execSync(command, { encoding: "utf8", stdio: ["ignore", "pipe", stderr] }).trim();
  // A shell may print lines of its own first.
  return printed.slice(printed.lastIndexOf("\n") + 1);
}

/**
 * Copies Deno into the checkout, and returns the path to run.
 *
 * @param {string} original
 */
async function keep(original) {
  // Neither an interrupted run nor a concurrent one may see half a file.
  const partial = `${COPY}.${process.pid}`;
  try {
    await mkdir(FOLDER, { recursive: true });
    await copyFile(original, partial);
    await rename(partial, COPY);
    return COPY;
  } catch {
    // The checkout is read-only, or its disk is full. The next run asks npm's cache again.
    await rm(partial, { force: true }).catch(() => {});
    return original;
  }
}
