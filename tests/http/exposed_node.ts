/**
 * A node that believes that it listens on all interfaces, while its socket stays on loopback.
 *
 * @module
 */

import { configFromInput, type ConfigInput } from "../../node/config/mod.ts";
import { startNode, systemMachine } from "../../server/embed.ts";

const LOOPBACK = "127.0.0.1";

/** Starts a node with the default `listen`, and then calls `listen()` with another address. */
export async function startExposed(input: ConfigInput = {}) {
  const small = { raftMemory: true, cores: 1, raftGroupCount: 2 };
  const machine = systemMachine();
  const node = await startNode(configFromInput({ ...small, ...input }, { cores: 1 }), () => {}, {
    ...machine,
    async listen(handle, options) {
      const listener = await machine.listen(handle, { ...options, hostname: LOOPBACK });
      return Object.assign(listener, { hostname: options.hostname });
    },
  });
  const { port } = await node.listen({ hostname: "0.0.0.0", port: 0 });
  return { url: `http://${LOOPBACK}:${port}`, port, [Symbol.asyncDispose]: () => node.close() };
}
