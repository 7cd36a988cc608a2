/**
 * Imitates a platform that cancels an invocation.
 *
 * @module
 */

/** The intervals that `start` creates synchronously never fire. */
export function cutOff(start: () => unknown): void {
  const original = globalThis.setInterval;
  Reflect.set(globalThis, "setInterval", () => undefined);
  try {
    start();
  } finally {
    globalThis.setInterval = original;
  }
}
