/**
 * The server of the client's tests. Test files that run in one module share it, so each uses its own
 * names for streams and subscriptions. As a process, it doesn't disturb the checks for leaks.
 *
 * @module
 */

import assert from "node:assert/strict";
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

/** Publishes a snapshot as a copy does, which doesn't wait for subscriptions. */
export async function publishAtOnce(stream: string, offset: string, state: unknown): Promise<void> {
  const headers = {
    "content-type": "application/json",
    "stream-copy-start": `${Number(offset)}`,
    "stream-copy-base": "snapshot",
  };
  const body = JSON.stringify(state);
  assert.equal((await fetch(`${stream}/copy`, { method: "PUT", headers, body })).status, 204);
}
