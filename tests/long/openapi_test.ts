/**
 * Gives the OpenAPI documents of a running server to real tools: Schemathesis, which sends generated
 * requests and checks the responses, and a generator of clients. Installing them needs a network.
 *
 * `URSULA_TEST_SEED` repeats a run of Schemathesis, and `URSULA_TEST_SCHEMATHESIS` gives it more
 * arguments, such as `--include-tag Folds -n 500`.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { cached } from "../cached.ts";
import { missing } from "../docs/programs.ts";
import { startServer } from "../server.ts";

const PATH = "/__ursula/openapi.json";
const local = (path: string) => fileURLToPath(new URL(path, import.meta.url));

/** Runs a program, and fails with its output unless it succeeds. */
async function run(command: string[], cwd: string, env?: Record<string, string>): Promise<string> {
  const [program = "", ...args] = command;
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd, env }).output();
  const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  assert.ok(success, `${command.join(" ")}\n${output}`);
  return output;
}

/** Installs packages once for each list of them. */
function installed(name: string, list: string, command: string[]): Promise<string> {
  const digest = createHash("sha256").update(list).digest("hex").slice(0, 8);
  return cached(`${name}-${digest}`, async (folder) => void await run(command, folder));
}

/** Returns the folder with the packages of Python. */
async function pythonPackages(): Promise<string> {
  const list = local("./schemathesis/requirements.txt");
  const script = 'python3 -m venv venv && venv/bin/pip install -q --target packages -r "$0"';
  const folder = await installed("schemathesis", await Deno.readTextFile(list), [
    "sh",
    "-c",
    script,
    list,
  ]);
  return `${folder}/packages`;
}

const skipped = missing("Python 3.15 with venv");

for (const address of ["url", "adminUrl"] as const) {
  const api = address === "url" ? "API for clients" : "admin API";

  Deno.test({
    name: `Schemathesis finds no fault in the ${api}${skipped}`,
    ignore: skipped !== "",
    async fn() {
      const packages = await pythonPackages();
      await using mock = Deno.serve(
        { hostname: "127.0.0.1", port: 0, onListen() {} },
        async (request) => (await request.bytes(), Response.json({ done: true })),
      );
      const mockHost = `127.0.0.1:${mock.addr.port}`;
      // `hooks.py` replaces generated URLs. If it missed one, the server couldn't connect to it.
      const permissions = ["read", "write", "env", "sys", `net=127.0.0.1:0,${mockHost}`];
      await using server = await startServer({
        command: [Deno.execPath(), "run", "--no-prompt", "--unstable-net"]
          .concat(permissions.map((name) => `--allow-${name}`), local("../../mod.ts")),
        args: [
          ...["--core-count", "1", "--raft-group-count", "4", "--fsync", "never"],
          ...["--long-poll-timeout", "200ms", "--sse-max-age", "200ms"],
          ...["--proxy-allow", `http://${mockHost}/*`],
        ],
      });
      const seed = Deno.env.get("URSULA_TEST_SEED") ?? String(Date.now() % 1e9);
      const output = await run(
        [
          ...["python3", "-m", "schemathesis.cli", "--no-color"],
          ...["--config-file", local("./schemathesis/schemathesis.toml")],
          ...["run", server[address] + PATH, "--seed", seed],
          ...(Deno.env.get("URSULA_TEST_SCHEMATHESIS")?.split(" ") ?? []),
        ],
        server.dataDir,
        {
          PYTHONPATH: packages,
          PYTHONDONTWRITEBYTECODE: "1",
          SCHEMATHESIS_HOOKS: local("./schemathesis/hooks.py"),
          SERVER_URL: server.url,
          MOCK_URL: `http://${mockHost}`,
          NO_PROXY: "127.0.0.1",
        },
      );
      console.log(output.slice(output.lastIndexOf("SUMMARY")));
      assert.doesNotMatch(await server.stderr(), /invariant|NotCapable|^\s+at /m);
    },
  });
}

Deno.test("openapi-typescript generates types with which a client compiles and works", async () => {
  // openapi-typescript needs TypeScript 5.
  const packages = ["openapi-typescript@7.13.0", "openapi-fetch@0.17.0", "typescript@5.9.3"];
  const install = ["npm", "install", "--prefix", ".", "--ignore-scripts", ...packages];
  const tools = await installed("openapi-typescript", packages.join(), install);
  await using server = await startServer({ args: ["--core-count", "1"] });
  const folder = `${server.dataDir}/../client`;
  await Deno.mkdir(folder);
  await Deno.symlink(`${tools}/node_modules`, `${folder}/node_modules`);
  await Deno.copyFile(local("./generated_client.mts.txt"), `${folder}/client.mts`);
  for (const [name, url] of [["ursula", server.url], ["admin", server.adminUrl]]) {
    await Deno.writeTextFile(`${folder}/${name}.json`, await (await fetch(url + PATH)).text());
    await run(
      ["node_modules/.bin/openapi-typescript", `${name}.json`, "-o", `${name}.d.mts`],
      folder,
    );
  }
  await run([
    "node_modules/.bin/tsc",
    "--strict",
    "--module",
    "nodenext",
    "--target",
    "es2022",
    "client.mts",
  ], folder);
  const output = await run(["node", "client.mjs"], folder, {
    URL: server.url,
    ADMIN_URL: server.adminUrl,
  });
  assert.deepEqual(JSON.parse(output), {
    messages: [{ step: 1 }, { step: 2 }],
    listed: ["a/b"],
    claimed: ["a/b"],
    code: "stream_not_found",
    nodes: [1],
  });
});
