/** Supervisors decide by the exit code whether to start a node again: see docs/deploy.md. */

import assert from "node:assert/strict";
import { send } from "../http/client.ts";
import { faultyCopy } from "./faulty_copy.ts";
import { runProgram, serverCommand, type ServerProcess, SMALL, startServer } from "../server.ts";
import { variants } from "../long.ts";

const TYPE = { "content-type": "text/plain" };

/** All tests use one copy, because Deno translates each one anew. */
let folder = "";
let command: readonly string[] = [];
Deno.test.beforeAll(async () => {
  folder = await Deno.makeTempDir({ prefix: "ursula-faulty-" });
  command = await faultyCopy(folder);
});
Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));

/** Runs a server in which something can fail. See `faulty.ts`. */
async function withFaulty(fault: string, test: (server: ServerProcess) => Promise<void>) {
  // Only two of the five shards have groups.
  const args = ["--core-count", "5"];
  await using server = await startServer({ command, args, env: { ...SMALL, FAULT: fault } });
  Deno.kill(server.pid, "SIGUSR2");
  await test(server);
}

/** Appends to many streams until the server has ended. */
async function appendUntilEnd(server: ServerProcess): Promise<void> {
  for (let at = 0; server.alive; at++) {
    await send(`${server.url}/v1/stream/a${at}`, "PUT", { headers: TYPE }).catch(() => {});
  }
}

const CASES = [
  ["bug:main", 1],
  ["disk:worker", 70],
  ["bug:worker", 1],
  ["disk:main", 70],
] as const;

for (const [fault, code] of variants(CASES, 2)) {
  Deno.test(`a server exits with ${code} after ${fault}`, () =>
    withFaulty(fault, async (server) => {
      await appendUntilEnd(server);
      const exit = await server.ended();
      assert.deepEqual(exit, { code, signal: null }, await server.stderr());
    }));
}

Deno.test("a server that can't make its data durable when it stops exits with 70", () =>
  withFaulty("disk:main", async (server) => {
    assert.equal((await server.stop()).code, 70, await server.stderr());
  }));

// `stop_test.ts` has a data directory and a port that are in use.
Deno.test("a server that can't start exits with 1, and one with a wrong option with 64", async () => {
  const own = ["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"];
  const cases: [number, string[]][] = [
    [1, [...own, "--data-dir", "/dev/null/data"]],
    [64, ["--data-directory", "data"]],
  ];
  for (const [code, args] of cases) {
    const exit = await runProgram(args, SMALL);
    assert.equal(exit.code, code, exit.stderr);
  }
});

Deno.test({
  name: "SIGHUP doesn't end a server that is starting, which systemd would take for a normal end",
  ignore: Deno.build.os === "windows",
  async fn() {
    // Accepts connections, but never answers.
    using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const [program = "", ...args] = serverCommand();
    const own = ["--listen", "127.0.0.1:0", "--cluster-listen", "127.0.0.1:0", "--raft-memory"];
    const child = new Deno.Command(program, {
      args: [...args, ...own, "--join", `127.0.0.1:${(silent.addr as Deno.NetAddr).port}`],
      stdin: "null",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    let log = "";
    for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
      log += text;
      if (log.includes("waiting for node")) break;
    }
    child.kill("SIGHUP");
    child.kill("SIGTERM");
    assert.equal((await child.status).signal, "SIGTERM", log);
  },
});
