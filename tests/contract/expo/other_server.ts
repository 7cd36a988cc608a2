/**
 * The other server of `checks.ts`: an upstream for the proxy, and a gateway that misbehaves.
 *
 * @module
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

const offsetOf = (bytes: number) => ({ "stream-next-offset": `${bytes}`.padStart(20, "0") });
const JSON_TYPE = { "content-type": "application/json" };

/** Starts the server, and returns its URL. */
export async function openOtherServer(resources: AsyncDisposableStack): Promise<string> {
  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  resources.defer(async () => {
    server.closeAllConnections();
    await once(server.close(), "close");
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname, searchParams } = new URL(request.url ?? "", "http://other");
  const [route, argument] = pathname.replace("/v1/stream", "").split("/").slice(1);
  const type = request.headers["content-type"];
  const body = new Uint8Array(await buffer(request));
  const json = (value: unknown, headers = {}) =>
    void response.writeHead(200, { ...JSON_TYPE, ...headers }).end(JSON.stringify(value));
  switch (route) {
    case "echo":
      return json([type, new TextDecoder().decode(body)]);
    case "form": {
      const form = await new Response(body, { headers: { "content-type": `${type}` } }).formData();
      const file = form.get("file") as File;
      return json([form.get("model"), file.name, file.type, await file.text()]);
    }
    case "text":
      return void response.writeHead(Number(argument), { "content-type": "text/plain" }).end(body);
    case "headers":
      return json(request.headers, offsetOf(0));
    case "reset":
      return void request.socket.destroy();
    case "cut":
      return cut(response, argument === "early");
    case "moved":
      return void response.writeHead(301, { location: "/read" }).end();
    case "read":
      return json([], { ...offsetOf(0), etag: '"0"' });
    case "silent": {
      const upToDate = { "stream-up-to-date": "true" };
      if (!searchParams.has("live")) return json([], { ...offsetOf(0), ...upToDate });
      // Only the retry of a long-poll is answered.
      if (searchParams.get("timeout_ms") === "0") json(["news"], { ...offsetOf(7), ...upToDate });
    }
  }
}

/** Before the app reads a body, only its length shows a break. Later, its stream does. */
function cut(response: ServerResponse, isEarly: boolean): void {
  const length = isEarly ? { "content-length": "8" } : {};
  response.writeHead(200, {
    "content-type": "application/octet-stream",
    ...offsetOf(0),
    ...length,
  });
  const destroy = () => response.destroy();
  response.write("half", isEarly ? destroy : () => setTimeout(destroy, 4_000));
}
