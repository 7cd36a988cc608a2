/**
 * Redis, whose streams many backends use for the answers of models.
 *
 * @module
 */

import type { Peer } from "./peer.ts";
import { freePort, scratchFolder, startProcess } from "./process.ts";

const PROGRAM = "redis-server";

/** It syncs its file before it responds. */
export const redis: Peer = {
  name: "Redis Streams, appendfsync always",
  async absent() {
    try {
      await new Deno.Command(PROGRAM, { args: ["--version"] }).output();
      return undefined;
    } catch {
      return `${PROGRAM} is not in PATH: \`apt-get install redis-server\` (Debian, Ubuntu)`;
    }
  },
  async start() {
    const port = freePort();
    const scratch = await scratchFolder();
    return startProcess({
      command: PROGRAM,
      args: [
        ...["--bind", "127.0.0.1", "--port", `${port}`, "--dir", scratch, "--save", ""],
        ...["--appendonly", "yes", "--appendfsync", "always"],
      ],
      port,
      prefix: "",
      scratch,
      answers: (port) =>
        Deno.connect({ hostname: "127.0.0.1", port }).then((connection) => {
          connection.close();
          return true;
        }, () => false),
    });
  },
};
