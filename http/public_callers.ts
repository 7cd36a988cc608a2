/**
 * Protects a server without an auth file whose port is open to the internet, as after
 * `docker run -p` on a rented machine.
 *
 * @module
 */

import {
  type IpAddress,
  type IpRange,
  isIn,
  isNearby,
  ownAddresses,
  parsePeer,
  parseRange,
} from "../io/egress/mod.ts";
import { type Clock, LruCache } from "../io/mod.ts";
import { type Reply, respondError } from "./reply.ts";
import type { Arrival } from "./transport/stalled_clients.ts";

/** The internet doesn't route these ranges, and some VPNs and pod networks use them. */
const UNROUTED = ["198.18.0.0/15", "240.0.0.0/4"];
const PROBE = /^\/(?:healthz|readyz)(?:\?|$)/;
/** The zone of a link-local address, as in `fe80::1%eth0`. */
const ZONE = /%.*/;
/** Parsing an address is slow, so this many are cached. */
const KNOWN_MAX = 4_096;
/** How long the list of this machine's addresses is cached. They can change at any time. */
const OWN_MS = 1_000;

interface Peer {
  readonly address: IpAddress | undefined;
  readonly isPrivate: boolean;
}

/** Tells which connections come from the internet. */
export class PublicCallers {
  readonly #ranges: readonly IpRange[];
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #listOwn: () => readonly string[];
  readonly #known = new LruCache<Peer>(KNOWN_MAX);
  #own: readonly string[] = [];
  #ownUntilMs = -Infinity;

  /** @param admitted addresses and networks that are served although they may be public */
  constructor(
    admitted: readonly string[],
    clock: Pick<Clock, "monotonicMs">,
    listOwn: () => readonly string[] = ownAddresses,
  ) {
    this.#ranges = [...UNROUTED, ...admitted].flatMap((text) => parseRange(text) ?? []);
    this.#clock = clock;
    this.#listOwn = listOwn;
  }

  /**
   * Returns the response for a caller from the internet, and nothing for others. Only the
   * connection counts, because a proxy or an embedding app may have checked the callers behind it.
   *
   * @param target the request's path, with or without its query
   */
  refusalOf(target: string, arrival: Arrival | undefined): Reply | undefined {
    if (arrival === undefined || arrival.isEmbedded) return undefined;
    // Node has no address for a connection that is reset already. Its request is refused.
    const { address, isPrivate } = this.#peerOf(arrival.remoteAddr?.hostname ?? "");
    const isServed = isPrivate || PROBE.test(target) || (address && this.#isOwn(address));
    return isServed ? undefined : respondError("address_forbidden");
  }

  #peerOf(text: string): Peer {
    let peer = this.#known.get(text);
    if (peer === undefined) {
      const address = parsePeer(text.replace(ZONE, ""));
      const isPrivate = address !== undefined &&
        (isNearby(address) || this.#ranges.some((range) => isIn(range, address)));
      this.#known.set(text, peer = { address, isPrivate });
    }
    return peer;
  }

  #isOwn({ text }: IpAddress): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#ownUntilMs) {
      this.#own = this.#listOwn();
      this.#ownUntilMs = nowMs + OWN_MS;
    }
    return this.#own.includes(text);
  }
}
