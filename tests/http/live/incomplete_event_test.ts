/** Events whose stream ends before they do. */

import assert from "node:assert/strict";
import { needing } from "../../platform.ts";
import { isOnNode, SMALL, startServer } from "../../server.ts";
import { Api } from "../client.ts";

const LENGTH = 16_000_000;

Deno.test(
  needing("/proc", "a long event breaks off if its stream is deleted, and nothing is logged"),
  async () => {
    await using server = await startServer({ memory: true, env: SMALL });
    const api = new Api(() => server);
    const path = "/v1/stream/demo/a";
    for (const query of [`${path}?offset=-1&live=sse`, "/__ursula/live?stream=demo/a"]) {
      await api.put(path, "application/json", JSON.stringify("x".repeat(LENGTH)));
      // `fetch` would go on reading, so that the whole event could fit into buffers.
      const { hostname, port } = new URL(server.url);
      using socket = await Deno.connect({ hostname, port: Number(port) });
      await socket.write(new TextEncoder().encode(`GET ${query} HTTP/1.1\r\nHost: a\r\n\r\n`));
      const bytes = new Uint8Array(64 * 1024);
      let length = 0;
      // The headers come first.
      while (length < 2 * bytes.length) length += await socket.read(bytes) ?? 0;
      await api.delete(path);
      const readRest = async (): Promise<void> => {
        for (let read; (read = await socket.read(bytes)) !== null;) length += read;
      };
      // Deno can't tell whether the client speaks HTTP/1.0, which would take a close for the end.
      await (isOnNode ? readRest() : assert.rejects(readRest, Deno.errors.ConnectionReset));
      assert.ok(length < LENGTH, `${length} bytes`);
    }
    await server.stop();
    assert.doesNotMatch(await server.stderr() + await server.stdout(), /\.ts:\d|broke off/);
  },
);
