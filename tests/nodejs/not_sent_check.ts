/** Checks with real sockets what the client and `ursulactl` conclude from an error of `fetch`. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Ursula } from "../../client/mod.ts";
import { NodeClient } from "../../ctl/client.ts";
import { open } from "../../ctl/http.ts";

/** Calls `onData` for each piece that arrives. */
async function listen(onData: (socket: Socket, text: string) => void) {
  const server = createServer((socket) => {
    socket.unref().on("error", () => {}).on("data", (data) => onData(socket, `${data}`));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { host, close: () => void server.close() };
}

/** Returns whether the client and `ursulactl` think that a write may have arrived. */
async function verdicts(url: string, name: string): Promise<unknown[]> {
  const stream = new Ursula(url, { retryMs: 0 }).stream(`demo/${name}`);
  return [
    await stream.create().catch((error) => error.maybeApplied),
    await open(`${url}/demo/${name}`, undefined, { method: "POST" })
      .catch((error) => error.mayBeDone),
  ];
}

const cutting = await listen((socket) => socket.destroy());
const plain = await listen((socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"));
const closed = await listen(() => {});
closed.close();

for (const name of ["a", "ECONNREFUSED", "ENOTFOUND", "a): client error (Connect): b"]) {
  assert.deepEqual(await verdicts(`http://${cutting.host}`, name), [true, true], `cut: ${name}`);
  assert.deepEqual(await verdicts(`https://${plain.host}`, name), [false, false], `TLS: ${name}`);
  assert.deepEqual(await verdicts(`http://${closed.host}`, name), [false, false], name);
}
cutting.close();
plain.close();

// If a connection that was used before breaks, Deno tries a new one, and only reports its failure.
async function dyingServer(): Promise<string> {
  const { host, close } = await listen((socket, text) => {
    if (text.startsWith("GET")) socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}");
    else {
      close();
      socket.destroy();
    }
  });
  return `http://${host}`;
}
const url = await dyingServer();
const node = new NodeClient(1, { id: 1, httpUrl: url, adminUrl: url, host: "" }, undefined);
await node.nodes();
await assert.rejects(node.rotateWebhookKey(), /may have been done/);

const ursula = new Ursula(await dyingServer(), { retryMs: 0 });
await assert.rejects(ursula.bucket("demo").usage("kim"), { code: "unexpected_response" });
const stream = ursula.stream("demo/a");
await assert.rejects(stream.append(1), { code: "unreachable", maybeApplied: true });
