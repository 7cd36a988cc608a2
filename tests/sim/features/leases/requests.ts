import { oneOf } from "../../plan.ts";
import type { Scene } from "../scene.ts";

const RETRY_MS_MAX = 200;
const TEMPORARY = /^(424|429|503) |subscription_busy/;

/** A request with JSON. */
export interface JsonRequest {
  readonly body?: object;
  /** @default "owner" */
  readonly token?: string;
  /** Called before each attempt. */
  readonly onAttempt?: () => void;
}

/**
 * Retries a request until its result is known. Unlike the client, this has no timeouts and doesn't
 * hedge, so no earlier attempt can arrive after it returns, and undo a later request.
 */
export async function request(
  scene: Scene,
  method: string,
  path: string,
  { body, token = "owner", onAttempt }: JsonRequest = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  for (;; await scene.pause(RETRY_MS_MAX)) {
    scene.signal.throwIfAborted();
    onAttempt?.();
    try {
      const url = oneOf(scene.random, scene.world.urls) + path;
      const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
      const { status } = response, text = await response.text();
      if (!TEMPORARY.test(`${status} ${text}`)) return { status, text };
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
    }
  }
}
