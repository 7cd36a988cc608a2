/**
 * How long a stream may accept no writes when something happens to one of three nodes.
 *
 * @module
 */

/** The limits in ms. */
export const GAP_MS_MAX = {
  /** After a SIGTERM, and when a node comes back. */
  stop: 100,
  /** During `ursulactl restart`. */
  roll: 250,
  /** After a SIGKILL. */
  kill: 1_000,
  /**
   * A SIGSTOP is like a SIGKILL, but clients wait 1 s for a response: first at another node that has
   * forwarded their write to the paused one, and then at the paused one.
   */
  pause: 2_500,
} as const;
