/**
 * Determines a client's IP address, including behind reverse proxies.
 *
 * @module
 */

import {
  type IpAddress,
  type IpRange,
  isIn,
  parseAddress,
  parsePeer,
  parseRange,
} from "../../io/egress/mod.ts";
import { LruCache } from "../../io/mod.ts";
import type { ClientAddress } from "../../protocol/mod.ts";
import type { HttpHeaders } from "../request.ts";
import type { Arrival } from "../transport/stalled_clients.ts";

/**
 * The capacity of the cache of parsed IP addresses. They are cached because parsing one
 * takes a tenth as long as a whole append.
 */
const KNOWN_MAX = 16_384;
/** The maximum length of an address in a header, including brackets, port and quotes. */
const HOP_LENGTH_MAX = 64;
/** How many addresses of a header {@linkcode Addresses.describe} looks at. */
const HOPS_MAX = 16;
/** An address in a header: `1.2.3.4`, `1.2.3.4:80`, `"[::1]:80"` or `::1`. */
const HOP = /^"?(?:\[([^\]]+)\](?::\w+)?|([\d.]+)(?::\w+)?|([^"]+))"?$/;
const FOR = /(?:^|;)\s*for=([^;]*)/i;
const FOR_ANYONE = /for=/i;

/**
 * The client address found in one forwarding header. `isSilent` is true if the header
 * lists only trusted proxies, and so doesn't name the client.
 */
interface Named {
  readonly address: Address | undefined;
  readonly isSilent: boolean;
}

/** The IP address of a client or a proxy. */
export interface Address {
  /** The address as it appears in logs. */
  readonly text: string;
  /**
   * The key for rate limits: the IPv4 address, or the /64 network of an IPv6 address, because
   * one client can use all addresses of its /64.
   */
  readonly network: string;
  readonly isProxy: boolean;
}

/** Finds the addresses of clients. */
export class Addresses {
  readonly #proxies: readonly IpRange[];
  readonly #known = new LruCache<Address | null>(KNOWN_MAX);

  /** @param proxies the networks whose forwarding headers are trusted */
  constructor(proxies: readonly string[] = []) {
    this.#proxies = proxies.flatMap((text) => parseRange(text) ?? []);
  }

  /** The network of a request's client; empty if the request didn't arrive over a connection. */
  networkOf(headers: HttpHeaders, arrival: Arrival | undefined): string {
    const peer = arrival?.remoteAddr?.hostname ?? "";
    if (this.#proxies.length === 0 && !peer.includes(":")) return peer;
    return (this.#behind(headers, peer) ?? this.#parse(peer))?.network ?? peer;
  }

  /** Returns the client address that a trusted proxy has forwarded, if any. */
  forwarded(headers: HttpHeaders, arrival: Arrival | undefined): string | undefined {
    if (this.#proxies.length === 0) return undefined;
    return this.#behind(headers, arrival?.remoteAddr?.hostname ?? "")?.text;
  }

  /** Returns the address that a request is attributed to, and the addresses that were ignored. */
  describe(headers: HttpHeaders, arrival: Arrival | undefined): ClientAddress {
    const peer = arrival?.remoteAddr?.hostname ?? "";
    const behind = this.#behind(headers, peer);
    const { text = peer, isProxy = false } = behind ?? this.#parse(peer) ?? {};
    const hopsIn = (name: string) => headers.get(name)?.split(",").slice(-HOPS_MAX) ?? [];
    const named = [...hopsIn("x-forwarded-for"), ...hopsIn("forwarded").map(forOf)]
      .flatMap((hop) => this.#parse(hop.trim()) ?? [])
      .filter((one) => !one.isProxy && one.text !== behind?.text);
    const ignored = [...new Set(named.map((one) => one.text))];
    return {
      address: text,
      is_forwarded: behind !== undefined,
      is_trusted_proxy: isProxy,
      ignored,
    };
  }

  #behind(headers: HttpHeaders, peer: string): Address | undefined {
    if (this.#parse(peer)?.isProxy !== true) return undefined;
    const usual = headers.get("x-forwarded-for"), standard = headers.get("forwarded");
    const one = this.#last(usual, (hop) => hop);
    const other = this.#last(FOR_ANYONE.test(standard ?? "") ? standard : null, forOf);
    // If one of the two headers lists only trusted proxies, it doesn't name the client. Use
    // the other header then.
    if (one.isSilent !== other.isSilent) return (one.isSilent ? other : one).address;
    if (usual === null || standard === null) return one.address ?? other.address;
    // Most proxies write one header and pass the other through, so the client may have forged
    // either one. Trust them only if they agree.
    return one.address?.text === other.address?.text ? one.address : undefined;
  }

  /**
   * Returns the last address in the list that isn't a trusted proxy; the client can forge all
   * earlier ones. Sets `isSilent` if the list contains only proxies.
   */
  #last(list: string | null, addressIn: (hop: string) => string): Named {
    let address: Address | undefined;
    for (let end = list?.length ?? 0; list !== null && end > 0;) {
      const start = list.lastIndexOf(",", end - 1);
      const next = this.#parse(addressIn(list.slice(start + 1, end)).trim());
      if (next?.isProxy !== true) return { address: next ?? address, isSilent: false };
      address = next;
      end = start;
    }
    return { address, isSilent: true };
  }

  #parse(hop: string): Address | undefined {
    if (hop.length > HOP_LENGTH_MAX) return undefined;
    let known = this.#known.get(hop);
    if (known === undefined) {
      const [, bracketed, short, plain] = HOP.exec(hop) ?? [];
      const address = parsePeer(bracketed ?? short ?? plain ?? "");
      known = address === undefined ? null : {
        text: address.text,
        network: address.length === 32 ? address.text : networkOf(address),
        isProxy: this.#proxies.some((range) => isIn(range, address)),
      };
      // Prepending and slicing off a space forces a copy of the string. `hop` is a substring of
      // the header, so caching it directly would keep the whole header in memory.
      this.#known.set(` ${hop}`.slice(1), known);
    }
    return known ?? undefined;
  }
}

function forOf(hop: string): string {
  return FOR.exec(hop)?.[1] ?? "";
}

function networkOf({ value }: IpAddress): string {
  const groups = [112n, 96n, 80n, 64n].map((shift) => (value >> shift & 0xffffn).toString(16));
  return `${parseAddress(`${groups.join(":")}::`)?.text}/64`;
}
