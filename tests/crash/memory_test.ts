import assert from "node:assert/strict";
import { isOwnProgram, serverCommand, startServer } from "../server.ts";
import { isLong } from "../long.ts";

const MIB = 1024 ** 2;
const STREAMS = 20_000;
const CREATORS = 16;
const CLIENTS = 4;
const REQUESTS = 20;
/** The system can drop the program's file from memory, about 45 MiB. */
const RESIDENT_BYTES_MAX = 288 * MIB;
/** Tells the server that its container has 256 MiB. */
const CONTAINER = "data:text/javascript," +
  encodeURIComponent(
    `import process from "node:process"; process.constrainedMemory = () => ${256 * MIB};`,
  );

Deno.test({
  name: "with --profile tiny in 256 MiB, large requests get 503 instead of too much memory",
  // In normal runs, `fill_test.ts` fills a node, and the tests of HTTP limit bodies.
  ignore: !isLong || Deno.build.os !== "linux" || isOwnProgram,
  async fn() {
    const [deno = "", run = "", ...more] = serverCommand();
    const command = [deno, run, "--preload", CONTAINER, ...more];
    await using server = await startServer({ command, args: ["--profile", "tiny"] });
    const headers = { "content-type": "text/plain" };
    const send = async (method: string, path: string, body: BodyInit) => {
      const response = await fetch(`${server.url}/v1/stream/${path}`, { method, headers, body });
      await response.body?.cancel();
      if (response.status === 503) assert.equal(response.headers.get("retry-after"), "1");
      return response.status;
    };
    await Promise.all(Array.from({ length: CREATORS }, async (_, creator) => {
      for (let at = creator; at < STREAMS; at += CREATORS) {
        while (await send("PUT", `stream-${at}`, "x") === 503);
      }
    }));
    const large = new Uint8Array(4_000_000).fill(0x78);
    await Promise.all(Array.from({ length: CLIENTS }, async (_, client) => {
      for (let at = 0; at < REQUESTS; at++) {
        assert.ok(
          [204, 503].includes(await send("POST", `stream-${client * REQUESTS + at}`, large)),
        );
        assert.ok([404, 503].includes(await send("POST", "missing", large)));
      }
    }));
    const most = await server.residentBytes("VmHWM");
    assert.ok(most < RESIDENT_BYTES_MAX, `${Math.round(most / MIB)} MiB`);
    while (await send("PUT", "last", large) === 503);
  },
});
