/** Runs `jsr:@ursula/server` outside the checkout, where Deno loads it from URLs without `deno.json`. */

import assert from "node:assert/strict";
import manifest from "../../deno.json" with { type: "json" };
import { ROOT, run } from "./commands.ts";
import { DENO_PUBLISH, publishLocally } from "./registry.ts";
import { smokeTest } from "./smoke.ts";

const PACKAGE = `jsr:${manifest.name}`;
const DENO = Deno.execPath();

const APP = `
import { createNode } from "${PACKAGE}";
import { Ursula } from "${new URL("../../client/mod.ts", import.meta.url)}";

const node = await createNode({ dataDir: "./app-data", cores: 2, listen: "127.0.0.1:0" });
const { url } = await node.listen();
const stream = new Ursula(url).stream("demo/a");
await stream.create();
await stream.append({ a: 1 });
const headers = { "content-type": "application/json" };
await fetch(url + "/demo/a/fold", { method: "PUT", headers, body: '{"builtin":"json-merge-patch"}' });
console.log(await (await fetch(url + "/demo/a/state")).text());
await node.close();
`;

Deno.test("the package for JSR", async (test) => {
  const cwd = await Deno.makeTempDir({ prefix: "ursula-jsr-" });
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => Deno.remove(cwd, { recursive: true }));
  const env = { JSR_URL: "", DENO_DIR: `${cwd}/cache` };
  {
    // From here on, the registry is down. A server must not need it for its threads.
    await using registry = await publishLocally(cwd);
    env.JSR_URL = registry.url;
    await run(cwd, [DENO, "cache", PACKAGE, `${PACKAGE}/ctl`], env);
  }

  await test.step("passes the smoke test, with ursulactl", () =>
    smokeTest(
      { command: [DENO, "run", "-A", PACKAGE], cwd, env, warning: /run deno with --unstable-net/ },
      [DENO, "run", "-A", `${PACKAGE}/ctl`],
    ));

  await test.step("works as a library", async () => {
    await Deno.writeTextFile(`${cwd}/app.ts`, APP);
    assert.equal(await run(cwd, [DENO, "run", "-A", "--unstable-net", "app.ts"], env), '{"a":1}\n');
  });

  await test.step("says that it needs permissions", () =>
    assert.rejects(run(cwd, [DENO, "run", PACKAGE], env), /start it with deno run -A\n$/));
});

for (const folder of ["client", "adapters"]) {
  Deno.test(`${folder}/ has a README, and passes a dry run of deno publish`, async () => {
    const script = '"$@" --dry-run --allow-dirty 2>&1';
    const output = await run(ROOT + folder, ["sh", "-c", script, "sh", ...DENO_PUBLISH]);
    assert.match(output, /\/README\.md /);
  });
}
