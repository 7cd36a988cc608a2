/** Checks that every task and script that the docs name exists and starts. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import project from "../../deno.json" with { type: "json" };
import npm from "../../package.json" with { type: "json" };
import { paths, readProjectFile } from "../conventions/source.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** The starter is a project of its own, with other scripts. */
const PAGES = (await paths(".md")).filter((path) => !path.startsWith("deploy/starter/"));
const DOCS = (await Promise.all(PAGES.map(readProjectFile))).join("\n");
const TASKS: Readonly<Record<string, string>> = project.tasks;

function namesIn(text: string, pattern: RegExp): string[] {
  return [...new Set(Array.from(text.matchAll(pattern), ([, name = ""]) => name))];
}

/** Runs a program in the checkout, and returns its output. */
async function run(program: string, ...args: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd: ROOT }).output();
  assert.ok(success, `${args.join(" ")}\n${new TextDecoder().decode(stderr)}`);
  return new TextDecoder().decode(stdout);
}

/**
 * A module that loads and links a script with all its imports, and exits before the script's first
 * statement. Many scripts would otherwise run for hours, or change the checkout.
 */
function loaderOf(script: string): string {
  return `import "data:text/javascript,process.exit(0)"; import "${pathToFileURL(ROOT + script)}";`;
}

/** The configuration that Deno finds for a script. */
function configOf(script: string): string {
  const folder = dirname(script), config = join(folder, "deno.json");
  return existsSync(ROOT + config) ? config : configOf(folder);
}

async function startOnDeno(script: string, config = configOf(script)): Promise<void> {
  const loader = await Deno.makeTempFile({ suffix: ".js" });
  try {
    await Deno.writeTextFile(loader, loaderOf(script));
    await run(Deno.execPath(), "run", "-A", "--config", config, loader);
  } finally {
    await Deno.remove(loader);
  }
}

Deno.test("every task and npm script that the docs name exists", async () => {
  const listed = namesIn(await readProjectFile("CONTRIBUTING.md"), /^\| `([a-z][a-z:-]*)/gm);
  const tasks = [...listed, ...namesIn(DOCS, /deno task (?:--quiet )?([a-z][a-z:-]*)/g)];
  const scripts = namesIn(DOCS, /npm (?:--prefix \S+ )?run ([a-z][a-z:-]*)/g);
  assert.ok(tasks.includes("soak") && scripts.includes("packages"));
  assert.deepEqual(tasks.filter((name) => !(name in TASKS)), []);
  assert.deepEqual(scripts.filter((name) => !(name in npm.scripts)), []);
});

Deno.test("the script of every task starts", async () => {
  const commands = namesIn(Object.values(TASKS).join("\n"), /deno run (.*?\.ts)/g);
  assert.ok(commands.length > 10);
  for (const command of commands) {
    await startOnDeno(command.split(" ").at(-1) ?? "", /--config (\S+)/.exec(command)?.[1]);
  }
});

Deno.test("every other script that the docs or package.json name starts", async () => {
  const onDeno = namesIn(DOCS, /`((?:tests|bench)\/[\w/]+\/run\.ts)`/g);
  const onNode = namesIn(Object.values(npm.scripts).join("\n"), /^node (\S+)/gm);
  assert.ok(onDeno.length > 0 && onNode.length > 0);
  for (const script of onDeno) await startOnDeno(script);
  for (const script of onNode) await run("node", "--input-type=module", "-e", loaderOf(script));
});

Deno.test("every task that the docs call with --help prints its usage", async () => {
  const tasks = namesIn(DOCS, /deno task ([a-z][a-z:-]*)[^\n]*--help/g);
  assert.ok(tasks.includes("bench"));
  for (const name of tasks) {
    assert.match(await run(Deno.execPath(), "task", "--quiet", name, "--help"), /usage/i);
  }
});
