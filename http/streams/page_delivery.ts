/**
 * Decides how a catch-up page is sent. Where it ends is already settled, so memory and load can only
 * change its timing and its encoding.
 *
 * @module
 */

/**
 * - `cached`: send the body that recent readers of the same page share
 * - `compress`: compress the page, and keep the result until the client has read it
 * - `buffer`: keep the page as it is until the client has read it
 * - `stream`: read and send it uncompressed, in small pieces, at the client's pace
 * - `wait`: drop the bytes, wait for a turn in the `PageQueue`, and read the page then
 */
export type Delivery = "cached" | "compress" | "buffer" | "stream" | "wait";

/** Everything that the decision depends on. */
export interface PageFacts {
  /**
   * Whether the body is more than the stored bytes of one page: it has a longer message, all of a
   * longer stream, or events with added offsets.
   */
  readonly isGenerated: boolean;
  readonly isCached: boolean;
  /** Whether the client accepts an encoding, and the page is worth compressing. */
  readonly isCompressible: boolean;
  /** Whether unread responses leave enough memory to keep this one, too. */
  readonly fitsMemory: boolean;
  /** What came with the plan. Only a busy shard of this node sends just the start. */
  readonly bytesAtHand: "all" | "start" | "none";
  /** Whether the `PageQueue` lets it be compressed now. */
  readonly isAdmitted: boolean;
  /** Whether it was read in its turn, after waiting. No page waits twice. */
  readonly hasWaited: boolean;
  /** Whether buffering needs a large copy while other reads wait for the shard. */
  readonly isCostlyToCopy: boolean;
}

/** Returns how to send a page. */
export function deliveryOf(page: PageFacts): Delivery {
  if (page.isGenerated) return "stream";
  if (page.isCached) return "cached";
  if (!page.fitsMemory) return "stream";
  if (page.bytesAtHand !== "all") {
    if (page.hasWaited) return "stream";
    // Another shard can supply the rest in pieces, which is cheaper for it than one large copy.
    return page.bytesAtHand === "start" && !page.isCompressible ? "stream" : "wait";
  }
  if (page.isCompressible) return page.isAdmitted || page.hasWaited ? "compress" : "wait";
  return page.isCostlyToCopy ? "stream" : "buffer";
}
