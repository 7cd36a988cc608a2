/**
 * The server of the client's tests. Test files that run in one module share it, so each uses its own
 * names for streams and subscriptions. As a process, it doesn't disturb the checks for leaks.
 *
 * @module
 */

import { type ServerProcess, SMALL, startServer } from "../server.ts";

/** Starts a server in memory that runs until the last test of the module has ended. */
export async function startForModule(...args: string[]): Promise<ServerProcess> {
  const server = await startServer({
    memory: true,
    env: SMALL,
    args: ["--core-count", "1", ...args],
  });
  Deno.test.afterAll(() => server[Symbol.asyncDispose]());
  return server;
}

let shared: Promise<ServerProcess> | undefined;

/** Returns the server with default settings. */
export function sharedServer(): Promise<ServerProcess> {
  return shared ??= startForModule();
}
