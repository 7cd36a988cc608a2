/**
 * A server for `y-websocket` with one document in memory: a relay, and a peer that never leaves.
 *
 * @module
 */

import { WebsocketProvider } from "y-websocket";
import type * as Y from "yjs";
import type { Address } from "../cluster/link.ts";
import { SYNC_MS_MAX } from "../http/documents.ts";
import { eventually } from "../http/expect.ts";

/** Serves a document until `resources` are disposed. */
export async function serveWebsocket(
  resources: AsyncDisposableStack,
  doc: Y.Doc,
): Promise<Address> {
  const sockets = new Set<WebSocket>();
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, (request) => {
    const { socket, response } = Deno.upgradeWebSocket(request);
    socket.onopen = () => sockets.add(socket);
    socket.onclose = () => sockets.delete(socket);
    socket.onmessage = ({ data }) => {
      for (const other of sockets) {
        if (other !== socket && other.readyState === WebSocket.OPEN) other.send(data);
      }
    };
    return response;
  });
  const url = `ws://127.0.0.1:${server.addr.port}`;
  const peer = new WebsocketProvider(url, "any", doc, { disableBc: true });
  resources.defer(async () => {
    peer.destroy();
    doc.destroy();
    await server.shutdown();
  });
  await eventually(() => peer.wsconnected, "the peer is connected", SYNC_MS_MAX);
  return server.addr;
}
