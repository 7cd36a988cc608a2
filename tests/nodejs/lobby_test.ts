/** Writes that wait before their handler, on both runtimes and with both versions of HTTP. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { certify, makeAuthority, makeTlsFiles } from "../fixtures/certificates.ts";
import { startServer } from "../server.ts";
import { assertPassesOnNode, ON_DENO, onNode } from "./program.ts";

const CHECK = "lobby_check.ts";
const CONNECTIONS = 24;
/** Together, these are several times what two shards start at once. */
const WRITES_PER_CONNECTION = 150;

async function assertPassesOnDeno(plan: string): Promise<void> {
  const script = fileURLToPath(new URL(CHECK, import.meta.url));
  const args = ["run", "-A", "--unstable-net", "--v8-flags=--expose-gc", script, plan];
  const { success, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
}

for (const runtime of ["Node", "Deno"]) {
  for (const version of ["HTTP/1.1", "HTTP/2"]) {
    Deno.test(`on ${runtime}, writes over ${version} wait before their handler`, async () => {
      const authority = await makeAuthority();
      const tls = version === "HTTP/2" ? await certify(authority) : undefined;
      const plan = JSON.stringify({ tls, ca: authority.pem });
      if (runtime === "Deno") await assertPassesOnDeno(plan);
      else await assertPassesOnNode(CHECK, ["--expose-gc"], [plan]);
    });
  }

  Deno.test(`on ${runtime}, two shards store just the acknowledged writes of a burst`, async () => {
    await using files = await makeTlsFiles();
    const command = runtime === "Node" ? await onNode() : ON_DENO;
    await using server = await startServer({ command, args: [...files.args, "--core-count", "2"] });
    const url = `${server.url}/v1/stream/burst`, headers = { "content-type": "application/json" };
    const clients = Array.from(
      { length: CONNECTIONS },
      () => Deno.createHttpClient({ caCerts: [files.authority] }),
    );
    try {
      for (const client of clients) {
        await (await fetch(url, { method: "PUT", headers, client })).body?.cancel();
      }
      const senders = clients.flatMap((client) => Array(WRITES_PER_CONNECTION).fill(client));
      const statuses = await Promise.all(senders.map(async (client, number) => {
        const response = await fetch(url, { method: "POST", headers, body: `${number}`, client });
        await response.body?.cancel();
        return response.status;
      }));
      assert.deepEqual(statuses.filter((status) => status !== 204 && status !== 503), []);
      const acknowledged = statuses.flatMap((status, number) => status === 204 ? [number] : []);
      const stored: number[] = await (await fetch(url, { client: clients[0] })).json();
      assert.ok(stored.length > 0);
      assert.deepEqual(stored.toSorted((one, other) => one - other), acknowledged);
    } finally {
      for (const client of clients) client.close();
    }
  });
}
