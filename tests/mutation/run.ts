/**
 * Plants bugs in a file, one at a time, and lists those that its tests don't notice.
 *
 * ```sh
 * deno task mutate group/member_guard.ts        # with group/member_guard_test.ts
 * deno task mutate FILE TEST...                 # with these test files or folders
 * ```
 *
 * Stryker works on a copy of the checkout.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { cached } from "../cached.ts";
import { nodePath } from "../nodejs/path.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const STRYKER_VERSION = "10.3.0";
const TEST = [
  ...["test", "-A", "--no-check", "--fail-fast", "--config", "tests/deno.json"],
  ...["--preload", "./tests/invariants.ts"],
];
/** Scenarios that test several files of their folder. */
const SHARED_TESTS: Readonly<Record<string, readonly string[]>> = {
  "raft": [
    "paper_section_5",
    "paper_sections_6_to_8",
    "dissertation",
    "halt",
    "removal",
    "interaction",
  ],
  "storage/journal": ["journal", "simulation", "failed_sync"],
};
const EXIT_USAGE = 64;

/** Returns the path of Stryker's program. */
async function stryker(): Promise<string> {
  const folder = await cached(`stryker-${STRYKER_VERSION}`, (into) => {
    const flags = ["--prefix", into, "--ignore-scripts"];
    execFileSync("npm", ["install", ...flags, `@stryker-mutator/core@${STRYKER_VERSION}`]);
  });
  return `${folder}/node_modules/@stryker-mutator/core/bin/stryker.js`;
}

/** Returns Stryker's exit code. */
async function mutate(file: string, tests: readonly string[]): Promise<number> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-mutants-" });
  const command = [Deno.execPath(), ...TEST, ...tests].map((word) => `"${word}"`).join(" ");
  const config = {
    mutate: [file],
    commandRunner: { command },
    concurrency: navigator.hardwareConcurrency,
    reporters: ["clear-text", "progress"],
    clearTextReporter: { reportTests: false },
    ignorePatterns: ["/dist", "/rust", "/python", "/ursula-*"],
    // A timeout counts as a kill, so a busy machine must not cause one.
    timeoutMS: 20_000,
    disableTypeChecks: false,
    tempDirName: `${folder}/copy`,
  };
  try {
    await Deno.writeTextFile(`${folder}/config.json`, JSON.stringify(config));
    const args = [await stryker(), "run", `${folder}/config.json`];
    const env = { AWS_EC2_METADATA_DISABLED: "true" };
    return (await new Deno.Command(nodePath(), { args, cwd: ROOT, env }).spawn().status).code;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function ownTestsOf(file: string): string[] {
  const own = file.replace(/\.ts$/, "_test.ts"), folder = dirname(file);
  const shared = (SHARED_TESTS[folder] ?? []).map((name) => `${folder}/${name}_test.ts`);
  return shared.length > 0 && !existsSync(ROOT + own) ? shared : [...new Set([own, ...shared])];
}

// Stryker gets Ctrl-C, too, and this process still has to remove the copy.
Deno.addSignalListener("SIGINT", () => {});
const paths = Deno.args.includes("--help") ? [] : Deno.args;
const [file = "", ...named] = paths.map((path) => relative(ROOT, resolve(ROOT, path)));
const tests = named.length > 0 ? named : ownTestsOf(file);
const missing = [file, ...tests].find((path) => !existsSync(ROOT + path));
if (missing !== undefined || !file.endsWith(".ts")) {
  if (missing !== undefined) console.error(`${missing} doesn't exist in the checkout`);
  console.error("usage: deno task mutate FILE.ts [TEST...]");
  Deno.exit(EXIT_USAGE);
}
Deno.exit(await mutate(file, tests));
