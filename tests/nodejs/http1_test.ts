/** Our clients use HTTP/1.1 on both runtimes, so that a dead connection doesn't stop them. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { makeTlsFiles } from "../fixtures/certificates.ts";
import { run } from "../install/commands.ts";
import { SMALL, startServer } from "../server.ts";
import { ON_DENO, onNode } from "./program.ts";

const RUNTIMES = { Deno: ON_DENO, Node: await onNode() };
/** Only the proxy knows where it is. */
const HOST = "inside.test";

function check(start: readonly string[], name: string, url: string, env: object): Promise<string> {
  const command = start.map((arg) => arg.replace(/mod\.ts$/, `tests/nodejs/${name}_check.ts`));
  return run(".", [...command, url], env);
}

for (const [runtime, start] of Object.entries(RUNTIMES)) {
  Deno.test(`on ${runtime}, only a program's own fetch uses HTTP/2, also via a proxy`, async () => {
    await using tls = await makeTlsFiles({ hosts: ["127.0.0.1", HOST] });
    const seen = new Set<string>();
    const { certificate: cert, key } = tls.certified;
    const address = { hostname: "127.0.0.1", port: 0, onListen() {} };
    await using server = Deno.serve({ ...address, cert, key }, ({ url, headers }) => {
      // Requests of HTTP/2 have no `Host`.
      seen.add(`${new URL(url).pathname.split("/")[1]} ${headers.has("host") ? 1.1 : 2}`);
      return new Response("no", { status: 403 });
    });
    const { port } = server.addr;
    await using proxy = createServer((near) => {
      near.once("data", () => {
        const far = connect(port, "127.0.0.1");
        near.write("HTTP/1.1 200 OK\r\n\r\n");
        for (const [from, to] of [[near, far], [far, near]] as const) {
          from.on("error", () => {}).on("close", () => to.destroy()).pipe(to);
        }
      });
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const viaProxy = {
      https_proxy: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      NODE_USE_ENV_PROXY: "1",
    };
    for (const [host, env] of [["127.0.0.1", {}], [HOST, viaProxy]] as const) {
      seen.clear();
      await check(start, "http1", `https://${host}:${port}`, { ...tls.trust, ...env });
      assert.deepEqual([...seen], ["client 1.1", "own 2", "ctl 1.1", "keys 1.1", "durable 1.1"]);
    }
  });
}

// Unlike Deno, a server on Node tells its clients how long to keep idle connections.
Deno.test("an append and a reader outlive dead connections, also after a burst", async () => {
  await using tls = await makeTlsFiles();
  const options = { command: RUNTIMES.Node, memory: true, env: SMALL };
  await using secure = await startServer({ ...options, args: tls.args });
  await using plain = await startServer(options);
  await Promise.all(
    Object.values(RUNTIMES).flatMap((start) =>
      [secure, plain].map(({ url }) => check(start, "dead_connections", url, tls.trust))
    ),
  );
});
