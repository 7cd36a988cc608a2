// The backend loads a whole chat for each request. These limits bound the memory that one user takes.

import type { Ursula } from "@ursula/client";
import type { MiddlewareHandler } from "hono";

/** The default size at which a chat is full. Replaced messages count, too. */
export const CHAT_BYTES = 2 * 1024 * 1024;
const REQUESTS_MAX = 4;

/** Whether a stream in the bucket `users` keeps more than this. Reads none of its messages. */
export async function isLarger(ursula: Ursula, name: string, bytes: number): Promise<boolean> {
  // The offset is cheap to get, but overstates the size after retention or a recovery.
  const info = await ursula.stream(name).info();
  if (!info || Number(info.offset) <= bytes) return false;
  const prefix = name.slice("users/".length);
  for await (const first of ursula.bucket("users").streams({ prefix })) {
    return first.name === name && first.bytes > bytes;
  }
  return false;
}

/** Limits how many requests of one user are in progress. */
export function limitRequests(
  userOf: (request: Request) => Promise<string | undefined>,
): MiddlewareHandler {
  const counts = new Map<string, number>();
  return async (c, next) => {
    const user = await userOf(c.req.raw);
    if (!user) return c.text("Please log in again.", 401);
    const count = counts.get(user) ?? 0;
    // Pages retry after 503, but would show 429 as an error.
    if (count >= REQUESTS_MAX) return c.text("You have too many requests in progress.", 503);
    counts.set(user, count + 1);
    try {
      await next();
    } finally {
      const left = (counts.get(user) ?? 1) - 1;
      if (left > 0) counts.set(user, left);
      else counts.delete(user);
    }
  };
}

/** Limits the questions that this process accepts in a minute. */
export class RateLimit {
  readonly #perMinute: number;
  readonly #counts = new Map<string, number>();
  /** For each chat, how many requests each counted question has had. */
  readonly #requests = new Map<string, Map<string, number>>();

  constructor(perMinute: number) {
    this.#perMinute = perMinute;
    setInterval(() => {
      this.#counts.clear();
      this.#requests.clear();
    }, 60_000).unref();
  }

  /** Counts a question for this key. A page resends it on a slow connection, which is free. */
  allows(key: string, stream: string, changeId: string): boolean {
    const requests = this.#requests.get(stream) ?? new Map<string, number>();
    const earlier = requests.get(changeId) ?? 0;
    // The page chooses the id, so only a few repeats are free.
    if (earlier === 0 || earlier >= REQUESTS_MAX) {
      const count = this.#counts.get(key) ?? 0;
      if (count >= this.#perMinute) return false;
      this.#counts.set(key, count + 1);
    }
    this.#requests.set(stream, requests.set(changeId, earlier + 1));
    return true;
  }

  /** In a deleted chat, an old id would get a new answer, so it has to count again. */
  forget(stream: string): void {
    this.#requests.delete(stream);
  }
}
