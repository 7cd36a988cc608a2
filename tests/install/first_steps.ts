/**
 * Follows the README and `docs/install.md` in the shell of this system, on Deno and Node. The GitHub workflow runs this on
 * macOS and Windows, as `deno task first-steps`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { join, resolve } from "node:path";
import { isWindows } from "../../io/runtime.ts";
import { nodePath } from "../nodejs/path.ts";
import { documentedCommands, ROOT, run } from "./commands.ts";
import { killTest } from "./kill.ts";
import { smokeTest } from "./smoke.ts";

const DENO = [Deno.execPath(), "run", "-A", "--unstable-net"];
/** On Windows, npm is a batch file, which needs a shell. */
const NPM = isWindows ? ["cmd", "/c", "npm"] : ["npm"];
const PAGE = await Deno.readTextFile(`${ROOT}docs/install.md`);

Deno.test("npm start passes the smoke test", async () => {
  // Unlike Ctrl-C, the test's signal only goes to npm, and Debian's sh wouldn't pass it on.
  const env = isWindows ? undefined : { npm_config_script_shell: "bash" };
  await smokeTest({ command: [...NPM, "start", "--"], cwd: ROOT, env });
});

Deno.test("npm run demo loses no word", async () => {
  assert.match(await run(ROOT, [...NPM, "run", "demo"]), /none missing, none repeated/);
});

Deno.test("on Deno, data survives a kill and a recovery", async () => {
  await killTest([...DENO, `${ROOT}mod.ts`], [...DENO, `${ROOT}ctl/mod.ts`]);
});

Deno.test("the packages install", async (test) => {
  const cwd = await Deno.makeTempDir({ prefix: "ursula first steps " });
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => Deno.remove(cwd, { recursive: true }));
  assert.match(await install(cwd, "ursula --version"), /^ursula \d/m);
  const node = nodePath();
  const installed = join(cwd, "node_modules/@ursula/server/dist/npm");
  const command = [node, `${installed}/mod.js`], ctl = [node, `${installed}/ctl/mod.js`];

  await test.step("the server passes the smoke test", () => smokeTest({ command }, ctl));
  await test.step("on Node, data survives a kill and a recovery", () => killTest(command, ctl));

  await test.step("createNode() works on both runtimes", async () => {
    await Deno.writeTextFile(`${cwd}/app.ts`, blockOf("ts run"));
    for (const runtime of [[node], DENO]) {
      assert.equal(await run(cwd, [...runtime, "app.ts"]), "first note\n");
    }
  });

  await test.step("the starter passes its tests", async () => {
    await run(cwd, [...NPM, "--prefix", resolve(ROOT), "run", "starter", "my-chat"]);
    await run(`${cwd}/my-chat`, [...NPM, "test"]);
  });
});

/** Runs the installation, and then another command in the same shell. Returns their output. */
async function install(cwd: string, next: string): Promise<string> {
  if (!isWindows) {
    const [script] = await documentedCommands("docs/install.md", "npm");
    return await run(cwd, ["sh", "-ec", script + next]);
  }
  // Unlike the prompt, a batch file needs %% for a loop variable, and `call` to return from npm.
  const script = blockOf("bat").replaceAll("%f", "%%f").replaceAll("npm ", "call npm ")
    .replace("C:\\path\\to\\ursula", resolve(ROOT));
  await Deno.writeTextFile(`${cwd}/install.cmd`, `${script}${next}\n`.replaceAll("\n", "\r\n"));
  return await run(cwd, ["cmd", "/c", ".\\install.cmd"]);
}

/** Returns the page's first code block in this language. */
function blockOf(language: string): string {
  return PAGE.split("```" + language + "\n")[1]?.split("```")[0] ?? assert.fail(language);
}
