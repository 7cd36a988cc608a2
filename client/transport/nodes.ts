/**
 * Chooses the node for the next request.
 *
 * @module
 */

import { type Addresses, baseUrls } from "./address.ts";

/** The nodes of a server. A client stays with one until it fails. */
export class Nodes {
  readonly urls: readonly string[];
  /** The URL of the node in use. */
  current: string;
  /** Whether the server has ever responded, which shows that its address is right. */
  hasResponded = false;
  /** The nodes that have responded since the last failure to connect to them. */
  readonly connected: Set<string> = new Set();
  /** Whether a body has broken off or taken too long. The progress of later ones is monitored. */
  isSlow = false;

  /** @throws {TypeError} if an address can't be that of a server */
  constructor(addresses: Addresses) {
    this.urls = [...new Set(baseUrls(addresses))];
    // `baseUrls()` returns at least one.
    this.current = this.urls[0] as string;
  }

  /** Whether both are certainly nodes of the same cluster. */
  overlaps(other: Nodes): boolean {
    return this.urls.some((url) => other.urls.includes(url));
  }

  /** Fails over to the next node, unless another request has already left the failed one. */
  failOver(failed: string): void {
    if (this.current !== failed) return;
    const { urls } = this;
    this.current = urls[(urls.indexOf(failed) + 1) % urls.length] ?? failed;
  }
}
