import { readChat } from "@ursula/adapters/ai";
import { Ursula } from "@ursula/client";
import { chatOf } from "../shared.ts";
import type { Keys } from "./tokens.ts";

/** What each user can store. `bucket.setQuota()` gives a single user another amount. */
const USER_QUOTA = "100MiB";
/** How long a login or a deletion waits for Ursula. That is enough for a change of leader. */
export const PATIENCE_MS = 5_000;

/** Runs Ursula in this process. `ursulactl` also needs the next port. */
export async function startUrsula(port: number, dataDir: string, { authFile }: Keys) {
  const { createNode } = await import("@ursula/server");
  const node = await createNode({
    dataDir: `${dataDir}/streams`,
    authFile,
    listen: `127.0.0.1:${port}`,
    cores: 1,
    logLevel: "warn",
  });
  const { url } = await node.listen();
  await node.listenAdmin();
  return { urls: [url], close: () => node.close() };
}

/** Uses your own nodes. It only warns about those that fail, because they may be back in a moment. */
export function useUrsula(urls: readonly string[], { authFile, backendToken }: Keys) {
  for (const url of urls) {
    const node = new Ursula(url, { token: backendToken, retryMs: 0 });
    // No user can have this name, so there is nothing to load.
    readChat(node, chatOf("_nobody", "check")).catch((error) => {
      const advice = error.status === 401
        ? `Does it run with --auth-file ${authFile}?`
        : "Is the address right, and is Ursula running?";
      console.error(`URSULA_URL: ${url} doesn't work at the moment. ${advice} (${error.message})`);
    });
  }
  return { urls, close: () => {} };
}

/** Limits the folder of each user, as soon as Ursula responds. */
export function limitStorage(
  urls: readonly string[],
  { backendToken }: Keys,
  signal: AbortSignal,
): void {
  const users = new Ursula(urls, { token: backendToken, retryMs: Infinity }).bucket("users");
  users.create({ folderQuota: USER_QUOTA, signal }).catch((error) => {
    // The check of URSULA_URL reports a rejected token, and a server that isn't Ursula.
    if (signal.aborted || error.status === 401 || error.code === "unexpected_response") return;
    console.error(`The users' quota isn't set: ${error.message}`);
  });
}
