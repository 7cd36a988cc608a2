/**
 * Follows the docs in a fresh clone, with each major version of npm. The short run only has npm 12,
 * which blocks install scripts and git dependencies by default. Only committed changes are tested.
 */

import assert from "node:assert/strict";
import { cached } from "../cached.ts";
import { isLong, variants } from "../long.ts";
import { documentedCommands, OFFLINE, ROOT, run } from "./commands.ts";
import { smokeTest } from "./smoke.ts";

/** Without `--force`, it would fail once this version is on the registry. */
const DRY_RUN = "npm publish --dry-run --force";

/** Returns environment variables with this major version of npm. */
async function withNpm(major: number): Promise<{ readonly PATH: string }> {
  const folder = await cached(`npm-${major}`, async (building) => {
    await Deno.writeTextFile(`${building}/package.json`, "{}");
    await run(building, ["npm", "install", "--no-audit", `npm@${major}`]);
  });
  return { PATH: `${folder}/node_modules/.bin:${Deno.env.get("PATH")}` };
}

for (const major of variants([12, 11])) {
  Deno.test(`with npm ${major}`, async (test) => {
    const folder = await Deno.makeTempDir({ prefix: "ursula-npm-" });
    await using cleanUp = new AsyncDisposableStack();
    cleanUp.defer(() => Deno.remove(folder, { recursive: true }));
    const clone = `${folder}/clone`, env = { ...await withNpm(major), REPO: clone };
    const shell = (script: string) => run(folder, ["bash", "-ec", script], env);
    await run(folder, ["git", "clone", "--quiet", ROOT, clone]);
    const [installation, starter] = await documentedCommands("docs/install.md", "npm", clone);
    const [fromGit] = await documentedCommands("docs/install.md", "From git", clone);

    await test.step("npm start runs the server", async () => {
      assert.match(await shell("cd clone; npm start -- --version"), /^ursula \d/m);
    });

    await test.step("the clone passes a dry run of publishing", async () => {
      assert.match(await shell(`cd clone; ${DRY_RUN}`), /\+ @ursula\/server@/);
    });

    await test.step("the installation has the server's command", async () => {
      assert.match(
        await shell(`mkdir app; cd app; ${installation}ursula --version`),
        /^ursula \d/m,
      );
    });

    await test.step("each package has a README, and passes a dry run of publishing", async () => {
      for (const name of ["server", "client", "adapters"]) {
        const archive = `./clone/dist/packages/ursula-${name}-*.tgz`;
        assert.match(
          await shell(`${DRY_RUN} ${archive} 2>&1`),
          /B README\.md/,
        );
      }
    });

    await test.step("an installation from the git URL passes the smoke test", async () => {
      await shell(`mkdir git; cd git; echo {} > package.json; ${fromGit}`);
      // The package must work without a network or npm's cache.
      const alone = { ...env, ...OFFLINE, npm_config_cache: `${folder}/empty` };
      const options = { cwd: `${folder}/git`, env: alone };
      await smokeTest({ command: ["npx", "ursula"], ...options }, ["npx", "ursulactl"]);
    });

    await test.step({
      name: "the starter passes its tests",
      ignore: !isLong,
      async fn() {
        const printed = await shell(`${starter}cd my-chat; npm test`);
        assert.match(printed, /\bpass [1-9]/);
      },
    });
  });
}
