import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { start } from "../http/client.ts";
import { SMALL } from "../server.ts";
import { ctl } from "./ctl.ts";

Deno.test("status shows the real and the stored size of cold data, also after a restart", async () => {
  const flushing = ["--cold-flush-min-hot-bytes", "1", "--cold-flush-interval-ms", "50"];
  await using node = await start({
    env: SMALL,
    args: [...flushing, "--raft-group-count", "1"],
  });
  const created = await fetch(`${node.url}/v1/stream/a`, {
    method: "PUT",
    body: "x".repeat(2 ** 20),
  });
  await created.body?.cancel();
  assert.equal(created.status, 201);
  const manifest = `${node.dataDir}/manifest.json`;
  const showsBoth = async () => {
    const nodes = [{ id: 1, http_url: node.url, admin_url: node.adminUrl }];
    await Deno.writeTextFile(manifest, JSON.stringify({ nodes }));
    const { stdout } = await ctl(["status", "--config", manifest]);
    await Deno.remove(manifest);
    return /\ncold storage has 1\.0 MiB of streams, stored in \d{3} bytes\n/.test(stdout);
  };
  await eventually(showsBoth, "both sizes are known");
  await node.stop();
  await node.restart();
  await eventually(showsBoth, "they are known again");
});
