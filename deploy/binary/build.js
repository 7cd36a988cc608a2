// @ts-check
/**
 * Writes `ursula` and `ursulactl` as single executable applications of Node for this platform, and
 * their licenses. This is `npm run binary [FOLDER]`; the default folder is `dist`.
 * See https://nodejs.org/docs/latest-v26.x/api/single-executable-applications.html
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { findCommit } from "../../io/commit.ts";
import { THREADS } from "../npm/bundle.js";
import { readJson, ROOT, write, writeJson } from "../npm/convert.js";
import { licenses } from "./licenses.js";
import { embeddedUrl, writeScripts } from "./scripts.js";

/** Each program's main module, and the modules that it passes to `startThread()`. */
const PROGRAMS = [
  { name: "ursula", main: "mod.ts", threads: THREADS },
  { name: "ursulactl", main: "ctl/mod.ts", threads: [] },
];
const HERE = join(ROOT, "deploy/binary");

const runtime = await runtimePackage();
// npm runs scripts in the checkout, and has the caller's folder in INIT_CWD.
const out = resolve(process.env.INIT_CWD ?? ".", process.argv[2] ?? join(ROOT, "dist"));
const work = await mkdtemp(join(tmpdir(), "ursula-binary-"));
const server = join(work, "server"), tools = join(work, "tools");
const node = join(tools, "node_modules", runtime, "bin/node");
try {
  await install(ROOT, server, "--omit=optional");
  await install(HERE, tools, "--include=optional");
  if (process.platform === "linux") strip();
  await write(join(out, "LICENSES.txt"), await licenses(server, tools, runtime));
  for (const program of PROGRAMS) {
    await cp(await build(program), join(out, program.name));
    console.log(join(out, program.name));
  }
} finally {
  await rm(work, { recursive: true });
}

/** The name of the npm package with Node for this platform. Exits if there is none. */
async function runtimePackage() {
  const platform = `${process.platform}-${process.arch}`;
  const { optionalDependencies } = await readJson(join(HERE, "package.json"));
  const name = Object.keys(optionalDependencies).find((name) => name.endsWith(platform));
  if (name !== undefined) return name;
  console.error(`There is no binary for ${platform}. Use "npm run packages" instead.`);
  process.exit(1);
}

/**
 * Installs the packages of a lock file elsewhere, so that the checkout's `node_modules` neither
 * changes nor affects the result.
 *
 * @param {string} from the folder with the lock file
 * @param {string} to
 * @param {string} flag for `npm ci`
 */
async function install(from, to, flag) {
  for (const name of ["package.json", "package-lock.json"]) {
    await cp(join(from, name), join(to, name));
  }
  const flags = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--loglevel=error", flag];
  execFileSync("npm", ["ci", "--prefix", ".", ...flags], { cwd: to });
}

/** Removes Node's symbols, if it can. After the injection, `strip` would break the executable. */
function strip() {
  try {
    execFileSync("strip", [node], { stdio: "pipe" });
  } catch (error) {
    console.error(`The executables keep Node's symbols, because strip failed: ${error}`);
  }
}

/**
 * Injects a program's scripts and the commit into a copy of Node, and returns its path.
 *
 * @param {{ name: string, main: string, threads: readonly string[] }} program
 */
async function build(program) {
  const to = join(work, program.name);
  const packages = join(server, "node_modules");
  const { main, assets } = await writeScripts(program, { packages, to, node });
  await write(join(to, "commit"), findCommit() ?? "");
  await writeJson(join(to, "sea.json"), {
    main,
    assets: { ...assets, [embeddedUrl("dist/commit")]: "commit" },
    output: "executable",
    disableExperimentalSEAWarning: true,
  });
  execFileSync(node, ["--build-sea", "sea.json"], { cwd: to, stdio: "pipe", encoding: "utf8" });
  const executable = join(to, "executable");
  if (process.platform === "darwin") {
    execFileSync("codesign", ["--force", "--sign", "-", executable]);
  }
  return executable;
}
