/**
 * Installs Ursula outside of the checkout in the other ways in `docs/install.md`, and uses it there.
 * `packages_test.ts` has the main way, and only the long run tries these.
 *
 * The installation needs the npm registry. Afterwards, everything must work without a network.
 */

import assert from "node:assert/strict";
import { longTest } from "../long.ts";
import { OFFLINE, ROOT, run } from "./commands.ts";
import { useCommonJs } from "./commonjs.ts";
import { smokeTest } from "./smoke.ts";

const folder = await Deno.makeTempDir({ prefix: "ursula-install-" });
/** Also uses an empty cache, because the npm package must work by itself. */
const ALONE = { ...OFFLINE, npm_config_cache: `${folder}/npm` };

Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));

async function emptyProject(name: string): Promise<string> {
  const path = `${folder}/${name}`;
  await Deno.mkdir(path);
  await Deno.writeTextFile(`${path}/package.json`, "{}");
  return path;
}

const IMPORTS = `
import { createEventStore } from "@ursula/adapters/mcp";
import { Ursula } from "@ursula/client";
console.log(typeof Ursula, typeof createEventStore);
`;

longTest(
  "in a checkout, npm install downloads the packages, and node runs the source",
  async (test) => {
    const checkout = `${folder}/checkout`;
    await run(folder, ["git", "clone", "--quiet", ROOT, checkout]);
    await run(checkout, ["npm", "install", "--no-audit"]);
    assert.equal(
      await run(checkout, ["git", "status", "--short", "--ignored"]),
      "!! node_modules/\n",
    );
    await test.step("node mod.ts, node ctl/mod.ts", () =>
      smokeTest({ command: ["node", `${checkout}/mod.ts`], cwd: folder, env: ALONE }, [
        "node",
        `${checkout}/ctl/mod.ts`,
      ]));
  },
);

longTest("npm install of a git URL", async (test) => {
  const project = await emptyProject("git");
  await run(project, ["npm", "install", "--no-audit", "--allow-git=root", `git+file://${ROOT}`]);
  await test.step("the programs of the docs find the client and the adapters", async () => {
    await Deno.writeTextFile(`${project}/docs.mts`, IMPORTS);
    for (const runtime of [["node"], [Deno.execPath(), "run", "-A", "--check"]]) {
      assert.equal(await run(project, [...runtime, "docs.mts"], ALONE), "function function\n");
    }
  });
  await useCommonJs(test, project);
});

longTest("deno run of a checkout, from another directory", async () => {
  const deno = [Deno.execPath(), "run", "-A"];
  await smokeTest({ command: [...deno, `${ROOT}mod.ts`], cwd: folder }, [
    ...deno,
    `${ROOT}ctl/mod.ts`,
  ]);
});

longTest("deno install -g, as in the docs", async () => {
  const page = await Deno.readTextFile(`${ROOT}docs/install.md`);
  const commands = Array.from(
    page.matchAll(/^\$ (deno install -g .*)$/gm),
    ([, line = ""]) => line,
  );
  assert.equal(commands.length, 2);
  const env = { DENO_INSTALL_ROOT: `${folder}/root`, DENO_DIR: `${folder}/installed` };
  await run(ROOT, ["sh", "-c", commands.join(" && ")], env);
  const bin = `${folder}/root/bin`;
  await smokeTest({ command: [`${bin}/ursula`], cwd: folder, env: { ...OFFLINE, ...env } }, [
    `${bin}/ursulactl`,
  ]);
});

Deno.test("the first npm start downloads all that the server needs later", async () => {
  const { scripts } = JSON.parse(await Deno.readTextFile(`${ROOT}package.json`));
  const args = scripts.start.replace(/^node \S+ /, "").split(" ");
  const env = { DENO_DIR: `${folder}/first` };
  const command = [Deno.execPath(), ...args];
  await run(ROOT, [...command, "--version"], env);
  await smokeTest({ command, cwd: ROOT, env: { ...OFFLINE, ...env } });
  // This also loads the packages that only some options need.
  await run(ROOT, [Deno.execPath(), "run", "-A", "--cached-only", "mod.ts", "--version"], env);
});
