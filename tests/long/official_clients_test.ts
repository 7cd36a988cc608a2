/**
 * Runs the suite of the official clients with this server, whose responses a proxy spoils as the
 * suite says. It isn't on npm, so clone `durable-streams/durable-streams`, and set
 * `URSULA_TEST_OFFICIAL` to the folder.
 */

import assert from "node:assert/strict";
import { startFaultyProxy } from "../conformance/faults.ts";
import { startServer } from "../server.ts";

const OFFICIAL = Deno.env.get("URSULA_TEST_OFFICIAL");
const STEP_MS_MAX = 900_000;

interface Client {
  /** Its folder in the repository. */
  readonly folder: string;
  /** A shell command that builds it. */
  readonly build: string;
  /** A shell command that starts it. */
  readonly start: string;
}

const CLIENTS: Readonly<Record<string, Client | undefined>> = {
  ts: undefined, // a part of the suite
  python: {
    folder: "client-py",
    build: "python3 -m venv venv && venv/bin/pip install --quiet httpx",
    start: "PYTHONPATH=src exec venv/bin/python conformance_adapter.py",
  },
  go: {
    folder: "client-go",
    build: "go build -o adapter ./cmd/conformance-adapter",
    start: "exec ./adapter",
  },
  rust: {
    folder: "client-rust",
    build: "cargo build --quiet --release --all-features --bin conformance-adapter",
    start: "exec ./target/release/conformance-adapter",
  },
};

/** The official server loses a space at the beginning of a message, and this one keeps it. */
const EXPECTED = "consumer-sse/sse-strips-single-leading-space";

/** What the suite starts instead of the official server. */
const SERVER = `export class DurableStreamTestServer {
  url = process.env.URSULA_URL;
  async start() {}
  async stop() {}
}`;

async function run(cwd: string, command: string, env = {}): Promise<string> {
  const { stdout, stderr } = await new Deno.Command("sh", {
    args: ["-c", command],
    cwd,
    env,
    stdin: "null",
    signal: AbortSignal.timeout(STEP_MS_MAX),
  }).output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

/** Installs the suite in a new folder. */
async function installSuite(): Promise<string> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-clients-" });
  await run(folder, `cp -r "${OFFICIAL}/packages/client-conformance-tests/." .`);
  const manifest = await Deno.readTextFile(`${folder}/package.json`);
  // The workspace has the same versions as npm.
  await Deno.writeTextFile(`${folder}/package.json`, manifest.replaceAll("workspace:*", "latest"));
  await run(folder, "npm install --omit=dev --no-audit --no-fund");
  const server = `${folder}/node_modules/@durable-streams/server`;
  await Deno.remove(server, { recursive: true });
  await Deno.mkdir(server);
  const shown = { name: "@durable-streams/server", type: "module", exports: "./index.js" };
  await Deno.writeTextFile(`${server}/package.json`, JSON.stringify(shown));
  await Deno.writeTextFile(`${server}/index.js`, SERVER);
  return folder;
}

for (const [name, client] of Object.entries(CLIENTS)) {
  Deno.test({
    name: `the official client for ${name} works with this server`,
    ignore: OFFICIAL === undefined,
    async fn() {
      const args = ["--core-count", "1", "--long-poll-timeout", "500"];
      await using server = await startServer({ memory: true, args });
      await using proxy = await startFaultyProxy(server.url);
      const folder = await installSuite();
      try {
        let adapter = name;
        if (client !== undefined) {
          const { folder: from, build, start } = client;
          await run(folder, `cp -r "${OFFICIAL}/packages/${from}" client`);
          const built = await run(`${folder}/client`, build);
          adapter = `${folder}/adapter.sh`;
          const script = `#!/bin/sh\ncd "${folder}/client"\n${start}\n`;
          await Deno.writeTextFile(adapter, script, { mode: 0o755 });
          if (built !== "") console.log(built);
        }
        const output = await run(folder, `npx tsx src/cli.ts --run "${adapter}"`, {
          URSULA_URL: proxy.url,
        });
        const failed = output.split("Failed tests:")[1]?.match(/^ {2}- [^:\n]+/gm) ?? [];
        assert.deepEqual(failed, [`  - ${EXPECTED}`], output);
        assert.ok(Number(/Passed: (\d+)/.exec(output)?.[1]) > 200, output);
      } finally {
        await Deno.remove(folder, { recursive: true });
      }
    },
  });
}
