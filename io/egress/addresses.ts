/**
 * IP addresses, and which of them are public.
 *
 * Sources: the IANA special-purpose address registries for IPv4 and IPv6, and
 * https://learn.microsoft.com/azure/virtual-network/what-is-ip-address-168-63-129-16
 *
 * @module
 */

import { isIP } from "node:net";
import { networkInterfaces } from "node:os";

/** An IP address. */
export interface IpAddress {
  /** The canonical text, which connections use. IPv6 has no brackets. */
  readonly text: string;
  /** Length in bits: 32 or 128. */
  readonly length: number;
  readonly value: bigint;
}

/** A CIDR range: the addresses that share a prefix. */
export interface IpRange {
  /** Length of an address in bits: 32 or 128. */
  readonly length: number;
  /** The number of host bits, which may differ within the range. */
  readonly free: bigint;
  /** The network bits: any address in the range, shifted right by `free`. */
  readonly prefix: bigint;
}

/** Parses an address without brackets or zone. Undefined for anything else. */
export function parseAddress(text: string): IpAddress | undefined {
  const family = isIP(text);
  if (family === 0 || text.includes("%")) return undefined;
  const host = URL.parse(`http://${family === 4 ? text : `[${text}]`}/`)?.hostname;
  if (host === undefined) return undefined;
  if (family === 4) {
    return { text: host, length: 32, value: joined(host.split(".").map(Number), 8n) };
  }
  // `URL` has normalized the IPv6 address to hexadecimal groups, so there is no dotted IPv4
  // part to parse.
  const canonical = host.slice(1, -1);
  const [head = [], tail = []] = canonical.split("::").map((part) =>
    part === "" ? [] : part.split(":").map((group) => parseInt(group, 16))
  );
  const zeros = new Array<number>(8 - head.length - tail.length).fill(0);
  return { text: canonical, length: 128, value: joined([...head, ...zeros, ...tail], 16n) };
}

/** Parses the host of a URL. Undefined if it is a name. */
export function parseHost(hostname: string): IpAddress | undefined {
  return parseAddress(hostname.replace(/^\[|\]$/g, ""));
}

/** Parses a caller's address. Dual-stack sockets report IPv4 as `::ffff:10.0.0.1`, which this undoes. */
export function parsePeer(text: string): IpAddress | undefined {
  const address = parseAddress(text);
  return address !== undefined && address.value >> 32n === 0xffffn
    ? ipv4From(address.value)
    : address;
}

/** Returns the addresses of this machine's network interfaces, or none if a sandbox hides them. */
export function ownAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flat()
      .flatMap((own) => parseAddress(own?.address ?? "")?.text ?? []);
  } catch {
    return [];
  }
}

function joined(parts: readonly number[], bits: bigint): bigint {
  return parts.reduce((value, part) => value << bits | BigInt(part), 0n);
}

/** Parses `10.0.0.0/8`, or a single address. Undefined for anything else. */
export function parseRange(text: string): IpRange | undefined {
  const [, first = "", bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = parseAddress(first);
  if (address === undefined) return undefined;
  const { length, value } = address;
  const fixed = Number(bits ?? length);
  if (fixed > length) return undefined;
  const free = BigInt(length - fixed);
  return { length, free, prefix: value >> free };
}

/** Whether an address is in a range. */
export function isIn(range: IpRange, { length, value }: IpAddress): boolean {
  return length === range.length && value >> range.free === range.prefix;
}

/** An address that isn't public. */
export interface SpecialAddress {
  /** A description for messages, such as "a private address". */
  readonly what: string;
  /** The embedded IPv4 address, if a gateway or the OS translates this IPv6 address to it. */
  readonly inner?: IpAddress;
}

const INNER = "an IPv4 address inside an IPv6 address";

/**
 * Special address ranges, as `[range, description]`; the first match wins. If the addresses
 * embed an IPv4 address, a third value gives its offset in bits.
 */
const SPECIAL = ([
  ["0.0.0.0/8", "an unspecified address"],
  ["10.0.0.0/8", "a private address"],
  ["100.64.0.0/10", "a shared address"],
  ["127.0.0.0/8", "a loopback address"],
  // Azure's platform address, which serves its VM agents and DNS.
  ["168.63.129.16", "a cloud metadata address"],
  ["169.254.169.254", "a cloud metadata address"],
  ["169.254.0.0/16", "a link-local address"],
  ["172.16.0.0/12", "a private address"],
  ["192.0.0.0/24", "a reserved address"],
  ["192.0.2.0/24", "a documentation address"],
  ["192.88.99.0/24", "a reserved address"],
  ["192.168.0.0/16", "a private address"],
  ["198.18.0.0/15", "a benchmarking address"],
  ["198.51.100.0/24", "a documentation address"],
  ["203.0.113.0/24", "a documentation address"],
  ["224.0.0.0/4", "a multicast address"],
  ["240.0.0.0/4", "a reserved address"],
  ["::", "an unspecified address"],
  ["::1", "a loopback address"],
  ["::/96", INNER, 0n],
  // IPv4-mapped addresses, and the NAT64 prefixes.
  ["::ffff:0:0/96", INNER, 0n],
  ["64:ff9b::/96", INNER, 0n],
  ["64:ff9b:1::/48", INNER, 0n],
  // Teredo tunnels. Their embedded IPv4 address is obfuscated, so it isn't extracted.
  ["2001::/32", INNER],
  ["2001:2::/48", "a benchmarking address"],
  ["2001::/23", "a reserved address"],
  ["2001:db8::/32", "a documentation address"],
  // 6to4 tunnels, whose addresses have an IPv4 address right after the prefix.
  ["2002::/16", INNER, 80n],
  ["3fff::/20", "a documentation address"],
  // All other public addresses.
  ["2000::/3", undefined],
  ["fc00::/7", "a private address"],
  ["fe80::/10", "a link-local address"],
  ["fec0::/10", "a private address"],
  ["ff00::/8", "a multicast address"],
  ["::/0", "a reserved address"],
] satisfies [range: string, what: string | undefined, innerAt?: bigint][]).map(
  ([text, what, innerAt]) => {
    const range = parseRange(text);
    if (range === undefined) throw new TypeError(`not a range: ${text}`);
    return { range, what, innerAt };
  },
);

/** Classifies a non-public address. Returns undefined for a public one. */
export function specialAddress(address: IpAddress): SpecialAddress | undefined {
  const found = SPECIAL.find(({ range }) => isIn(range, address));
  if (found?.what === undefined) return undefined;
  const { what, innerAt } = found;
  return innerAt === undefined ? { what } : { what, inner: ipv4From(address.value >> innerAt) };
}

/** The IPv4 address in the last 32 bits. */
function ipv4From(bits: bigint): IpAddress {
  const value = BigInt.asUintN(32, bits);
  const text = [24n, 16n, 8n, 0n].map((shift) => value >> shift & 255n).join(".");
  return { text, length: 32, value };
}

/** Whether an address leads back to this machine. */
export function isLoopback(address: IpAddress): boolean {
  return specialAddress(address)?.what === "a loopback address";
}

/** Whether the host of a URL always means this machine. */
export function isLoopbackHost(hostname: string): boolean {
  const address = parseHost(hostname);
  return address === undefined ? /(?:^|\.)localhost$/.test(hostname) : isLoopback(address);
}

/** The kinds of addresses in a private network. VPNs such as Tailscale use shared ones. */
const NEARBY = /^an? (?:loopback|unspecified|private|shared|link-local) address$/;

/** Whether an address belongs to this machine or to a private network. */
export function isNearby(address: IpAddress): boolean {
  return NEARBY.test(specialAddress(address)?.what ?? "");
}
