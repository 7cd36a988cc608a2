/**
 * The server's own summary of its state.
 *
 * @module
 */

import type { UrsulaError } from "../../client/mod.ts";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { Health } from "../../protocol/admin/schemas/monitoring.ts";
import { createStore } from "../ui/store.ts";
import { connection, isServerUp, markUnavailable, sendForJson, token } from "./server.ts";

/** Undefined until it is known. */
export const health = createStore<Health | undefined>(undefined);

const EVERY_MS = 3000;
/** The server responds immediately. If it takes longer, it hangs. */
const RESPONSE_MS_MAX = 8000;

/** Whether the access token allows this. The browser would log each error. */
let isAllowed = true;

/** Requests the state while the page is open. This also detects whether the server responds. */
export async function pollHealth(): Promise<void> {
  connection.follow(ask);
  token.follow(() => {
    isAllowed = true;
    health.value = undefined;
    ask();
  });
  while (true) {
    if (!document.hidden) await ask();
    await new Promise((resolve) => setTimeout(resolve, EVERY_MS));
  }
}

async function ask(): Promise<void> {
  if (!connection.value.isUp) return;
  const signal = AbortSignal.timeout(RESPONSE_MS_MAX);
  const sent = token.value;
  try {
    if (isAllowed) health.value = await sendForJson<Health>(ADMIN_PATHS.health, { signal });
    else if (!await isServerUp()) markUnavailable();
  } catch (reason) {
    if (sent !== token.value) return;
    health.value = undefined;
    const { status } = reason as Partial<UrsulaError>;
    if (status === 401 || status === 403) isAllowed = false;
    if (signal.aborted && !await isServerUp()) markUnavailable();
  }
}
