/**
 * The address of a client, also behind proxies.
 *
 * @module
 */

import {
  type IpAddress,
  type IpRange,
  isIn,
  parseAddress,
  parseRange,
} from "../../io/egress/mod.ts";
import { Recent } from "../../io/mod.ts";
import type { ClientAddress } from "../../protocol/mod.ts";
import type { HttpHeaders } from "../request.ts";
import type { Arrival } from "../transport/stalled_clients.ts";

/** Parsing an address takes a tenth of the time of an append, so results are kept. */
const KNOWN_MAX = 16_384;
/** No real address is longer, with brackets, port and quotes. */
const HOP_LENGTH_MAX = 64;
/** How many addresses of a header {@linkcode Addresses.describe} looks at. */
const HOPS_MAX = 16;
/** What sockets for both versions of IP put before an IPv4 address. */
const MAPPED = /^::ffff:(?=\d+\.)/i;
/** An address in a header: `1.2.3.4`, `1.2.3.4:80`, `"[::1]:80"` or `::1`. */
const HOP = /^"?(?:\[([^\]]+)\](?::\w+)?|([\d.]+)(?::\w+)?|([^"]+))"?$/;
const FOR = /(?:^|;)\s*for=([^;]*)/i;
const FOR_ANYONE = /for=/i;

/** What one header says about the client. */
interface Named {
  readonly address: Address | undefined;
  readonly isSilent: boolean;
}

/** A client or a proxy. */
export interface Address {
  /** For logs. */
  readonly text: string;
  /** For limits: the same, or the network of an IPv6 address, since one line has all of its addresses. */
  readonly network: string;
  readonly isProxy: boolean;
}

/** Finds the addresses of clients. */
export class Addresses {
  readonly #proxies: readonly IpRange[];
  readonly #known = new Recent<Address | null>(KNOWN_MAX);

  /** @param proxies networks whose headers are believed */
  constructor(proxies: readonly string[] = []) {
    this.#proxies = proxies.flatMap((text) => parseRange(text) ?? []);
  }

  /** The network of a request's client; empty if the request didn't arrive over a connection. */
  networkOf(headers: HttpHeaders, arrival: Arrival | undefined): string {
    const peer = arrival?.remoteAddr?.hostname ?? "";
    if (this.#proxies.length === 0 && !peer.includes(":")) return peer;
    return (this.#behind(headers, peer) ?? this.#parse(peer))?.network ?? peer;
  }

  /** The address that a trusted proxy has named; undefined if there is none. */
  forwarded(headers: HttpHeaders, arrival: Arrival | undefined): string | undefined {
    if (this.#proxies.length === 0) return undefined;
    return this.#behind(headers, arrival?.remoteAddr?.hostname ?? "")?.text;
  }

  /** Explains which address counts for a request. */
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
    // Only the inner proxies may write a header. It then says nothing about the client.
    if (one.isSilent !== other.isSilent) return (one.isSilent ? other : one).address;
    if (usual === null || standard === null) return one.address ?? other.address;
    // Most proxies write one header and pass the other on, so a client may have made up either.
    return one.address?.text === other.address?.text ? one.address : undefined;
  }

  /**
   * The last address in a list that isn't a proxy. The client can write anything before it. A list is
   * silent if it has nothing but proxies.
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
      const address = parseAddress((bracketed ?? short ?? plain ?? "").replace(MAPPED, ""));
      known = address === undefined ? null : {
        text: address.text,
        network: address.length === 32 ? address.text : networkOf(address),
        isProxy: this.#proxies.some((range) => isIn(range, address)),
      };
      // A copy, because a part of a text keeps all of it in memory.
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
