/** A bucket that a copy of the disks, empty disks, or a server with a wrong endpoint uses. */

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { s3Flags, type S3Server, startS3 } from "../../cold/s3_servers.ts";
import { runProgram, type ServerOptions } from "../../server.ts";
import { send, type Server, start } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";

const PATH = "/v1/stream/s";
const TYPE = { "content-type": "text/plain" };
const LENGTH = 200_000;
const FLAGS = [
  ...["--raft-group-count", "4", "--core-count", "1"],
  ...[
    "--cold-flush-bytes",
    "64KiB",
    "--cold-flush-interval-ms",
    "50",
    "--cold-cache-bytes",
    "1MiB",
  ],
];

function optionsFor(s3: S3Server, dataDir?: string, more: readonly string[] = []): ServerOptions {
  const { args, env } = s3Flags(s3);
  return { args: [...args, ...FLAGS, ...more], env, ...(dataDir !== undefined && { dataDir }) };
}

/** Appends enough data for a flush to the bucket, and waits for it. */
async function appendCold(server: Server, letter: string): Promise<void> {
  const body = letter.repeat(LENGTH);
  assertStatus(await send(server.url + PATH, "POST", { headers: TYPE, body }), 204);
  await eventually(async () => {
    const metrics = await (await fetch(`${server.url}/__ursula/metrics`)).json();
    return metrics.cold.hot_bytes === 0;
  }, "all bytes are in the bucket");
}

async function textOf(server: Server): Promise<string> {
  const { text } = await send(`${server.url}${PATH}?offset=-1`, "GET");
  return text.replaceAll(/(.)\1*/g, (run, letter) => `${letter}${run.length} `).trim();
}

Deno.test("a copy of a server's disks and the original can use the same bucket", async () => {
  const s3 = await startS3();
  const copied = await Deno.makeTempDir();
  try {
    await using server = await start(optionsFor(s3));
    assertStatus(await send(server.url + PATH, "PUT", { headers: TYPE }), 201);
    await appendCold(server, "a");
    await server.stop();
    await cp(server.dataDir, copied, { recursive: true });
    await server.restart();
    await appendCold(server, "b");
    await using copy = await start(optionsFor(s3, copied));
    await appendCold(copy, "c");
    // Restart, so that nothing is read from memory.
    await server.restart();
    await copy.restart();
    assert.equal(await textOf(server), `a${LENGTH} b${LENGTH}`);
    assert.equal(await textOf(copy), `a${LENGTH} c${LENGTH}`);
  } finally {
    await s3.stop();
    await Deno.remove(copied, { recursive: true });
  }
});

Deno.test("empty disks wait if the bucket has the cluster's data, and other buckets are rejected", async () => {
  const [s3, other] = [await startS3(), await startS3()];
  try {
    await using server = await start(optionsFor(s3));
    assertStatus(await send(server.url + PATH, "PUT", { headers: TYPE }), 201);

    await using empty = await start(optionsFor(s3));
    const unready = await send(`${empty.url}/readyz`, "GET");
    assertStatus(unready, 503);
    const [, formation = ""] =
      /has data of the cluster ursula.* --new-cluster (\w+)/.exec(unready.text) ?? [];
    assert.notEqual(formation, "", unready.text);
    await empty.restart([...optionsFor(s3).args ?? [], "--new-cluster", formation]);
    assertStatus(await send(`${empty.url}/readyz`, "GET"), 200);

    await server.stop();
    const { args = [], env } = optionsFor(other, undefined, ["--data-dir", server.dataDir]);
    const { code, stderr } = await runProgram([...args, "--listen", "127.0.0.1:0"], env);
    assert.notEqual(code, 0);
    assert.match(stderr, /s3:\/\/objects is not the cold storage of this cluster/);
  } finally {
    await Promise.all([s3.stop(), other.stop()]);
  }
});
