/**
 * The reference server of the protocol: package `@durable-streams/server`.
 *
 * @module
 */

import type { Peer } from "./peer.ts";
import { freePort, peerProgram, startProcess } from "./process.ts";

const FOLDER = peerProgram("").replace(/\/bin\/$/, "");
const PROGRAM = `
  const { DurableStreamTestServer } = await import("@durable-streams/server");
  await new DurableStreamTestServer({ host: "127.0.0.1", port: Number(process.argv[1]) }).start();
`;

/** With nothing on disk. */
export const reference: Peer = {
  name: "reference server",
  absent() {
    const path = `${FOLDER}/node_modules/@durable-streams/server`;
    return Deno.stat(path).then(() => undefined, () => `${path} is missing, see bench/README.md`);
  },
  start() {
    const port = freePort();
    const args = ["--input-type=module", "--eval", PROGRAM, String(port)];
    return startProcess({ command: "node", args, cwd: FOLDER, port, prefix: "/v1/stream/" });
  },
};
