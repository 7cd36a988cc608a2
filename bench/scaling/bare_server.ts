/**
 * The control: Node's HTTP server, which reads each request and answers 204. Its processes share
 * nothing, so if its rate doesn't grow with their number, the emulation is to blame.
 *
 * Usage: `node bare_server.ts PORT`
 *
 * @module
 */

import { createServer } from "node:http";
import process from "node:process";

createServer({ keepAliveTimeout: 1_000_000 }, (request, response) => {
  request.on("end", () => response.writeHead(204).end()).resume();
}).listen(Number(process.argv[2]), "127.0.0.1");
