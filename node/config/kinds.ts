/**
 * Kinds of configuration values, and how to parse and format them.
 *
 * @module
 */

import { formatHostPort } from "../../io/host_port.ts";
import { parseDuration, parseSize, parseSwitch, sizeHint, splitList } from "../../protocol/mod.ts";

/** A type of option value, such as a duration or a size, with its parser and formatter. */
export interface Kind<T> {
  /** Placeholder for the value in `--help`, such as `TIME`. */
  readonly placeholder: string;
  /** Describes valid values in error messages, after "expected". */
  readonly expected: string;
  /** The lowest and highest value. */
  readonly range?: string;
  /** Parses text, or a value from JSON or a program. Returns undefined if it is invalid. */
  read(raw: unknown): T | undefined;
  /** Formats the value so that `read` can parse it. */
  write(value: T): string;
  /** Completes the error message for a text that `read` refuses, if the reason isn't obvious. */
  hint?(text: string): string | undefined;
  /** Whether the value is a path, in which `~` expands to the home directory. */
  readonly isPath?: boolean;
  /** The unit assumed for a bare number. Set if users might expect a different unit. */
  readonly bareUnit?: string;
}

/** Where to listen. */
export interface HostPort {
  /** A host name or an IP address, without brackets. */
  readonly hostname: string;
  /** 0 to 65535; 0 lets the system choose. */
  readonly port: number;
}

/** Web pages that can call the server: all, none, or those of some origins. */
export type CorsOrigin = "*" | "off" | readonly string[];

/** The units for formatting durations. The parser in `protocol/values.ts` accepts more. */
const MS_PER_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const BYTES_PER_UNIT: Readonly<Record<string, number>> = {
  B: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
};

/** Milliseconds: `500ms`, `20s`, `5m`, `7d`, or a bare number. */
export function duration(least: number, most: number): Kind<number> {
  const write = (ms: number) => writeUnits(ms, MS_PER_UNIT);
  return {
    placeholder: "TIME",
    expected: `a duration from ${write(least)} to ${write(most)}, such as 500ms, 20s, 5m or 1h`,
    range: `${write(least)} to ${write(most)}`,
    read: (raw) => within(readAmount(raw, parseDuration), least, most),
    write,
    hint: (text) => /^[0-9]+$/.test(text) ? `; without a unit, ${text} means ${text}ms` : undefined,
    bareUnit: "ms",
  };
}

/** A duration, or 0 for never. */
export function durationOrNever(least: number, most: number): Kind<number> {
  const kind = duration(least, most);
  return {
    ...kind,
    expected: `0, or ${kind.expected}`,
    range: `${kind.range}, or 0`,
    read: (raw) => duration(0, 0).read(raw) ?? kind.read(raw),
  };
}

/** Bytes: `64KiB`, `10MB`, `1.5GiB`, or a bare number. */
export function size(least: number, most: number): Kind<number> {
  const write = (bytes: number) => writeUnits(bytes, BYTES_PER_UNIT);
  return {
    placeholder: "SIZE",
    expected: `a size from ${write(least)} to ${write(most)}, such as 64KiB, 8MiB or 1GiB`,
    range: `${write(least)} to ${write(most)}`,
    read: (raw) => within(readAmount(raw, parseSize), least, most),
    write,
    hint(text) {
      const hint = sizeHint(text);
      return hint && `; ${hint}`;
    },
  };
}

/** A whole number. */
export function integer(least: number, most: number): Kind<number> {
  return {
    placeholder: "N",
    expected: `a whole number from ${least} to ${most}`,
    range: `${least} to ${most}`,
    read: (raw) => within(readAmount(raw), least, most),
    write: String,
  };
}

/** One of a few words. */
export function choice<const T extends string>(words: readonly T[]): Kind<T> {
  return {
    placeholder: words.join("|"),
    expected: `one of ${words.join(", ")}`,
    read: (raw) =>
      typeof raw === "string"
        ? words.find((word) => word.toLowerCase() === raw.toLowerCase())
        : undefined,
    write: (value) => value,
  };
}

/** A switch: `on` or `off` and their usual synonyms, or a boolean in JSON. */
export const onOff: Kind<boolean> = {
  placeholder: "on|off",
  expected: "on or off",
  read(raw) {
    if (typeof raw === "string") return parseSwitch(raw);
    return typeof raw === "boolean" ? raw : undefined;
  },
  write: (value) => value ? "on" : "off",
};

/** Text that matches a pattern. */
export function text(placeholder: string, pattern: RegExp, expected: string): Kind<string> {
  return {
    placeholder,
    expected,
    read: (raw) => typeof raw === "string" && pattern.test(raw) ? raw : undefined,
    write: (value) => value,
  };
}

/**
 * Patterns that are rejected in paths, each with its hint. They are almost always mistakes, and
 * would select a different folder. A name that begins with `~` needs `./` in front.
 */
const NOT_IN_PATHS: readonly (readonly [RegExp, string])[] = [
  [/^~/, ", with the home directory written out"],
  [
    /\$[\w{(]|%\w+%|^%\w/,
    ", with variables written out; if there is a folder of this very name, rename it first",
  ],
  [/^["'“”„‘’«»]|["'“”„‘’«»]$/, " without quotes"],
  [
    /\p{Cc}|[\xa0\xad\u200b\u200e\u200f\u2028-\u202f\u2060\ufeff]/u,
    " without invisible characters",
  ],
];

/** A path. */
export const path: Kind<string> = {
  placeholder: "PATH",
  expected: "a path",
  read(raw) {
    const isPath = typeof raw === "string" && raw !== "" &&
      !NOT_IN_PATHS.some(([pattern]) => pattern.test(raw));
    return isPath ? raw : undefined;
  },
  write: (value) => value,
  hint: (text) => NOT_IN_PATHS.find(([pattern]) => pattern.test(text))?.[1],
  isPath: true,
};

/** The URL of a server, without user, query and fragment. */
export const webUrl: Kind<string> = {
  placeholder: "URL",
  expected: "a URL, such as http://10.0.0.9:9000",
  read(raw) {
    const url = typeof raw === "string" ? URL.parse(raw) : null;
    const isPlain = url !== null && /^https?:$/.test(url.protocol) && !url.host.includes("*") &&
      url.username + url.password + url.search + url.hash === "";
    return isPlain ? raw as string : undefined;
  },
  write: (value) => value,
};

/** `HOST:PORT`, an IPv6 address in brackets. */
export const hostPort: Kind<HostPort> = {
  placeholder: "HOST:PORT",
  expected: "HOST:PORT, such as 127.0.0.1:4437 or [::1]:4437",
  read(raw) {
    if (typeof raw === "object" && raw !== null && "hostname" in raw && "port" in raw) {
      const { hostname, port } = raw;
      if (typeof hostname !== "string" || typeof port !== "number") return undefined;
      return readHostPort(writeHostPort({ hostname, port }));
    }
    return typeof raw === "string" ? readHostPort(raw) : undefined;
  },
  write: writeHostPort,
};

/** `*`, `off`, or origins separated by commas. */
export const corsOrigin: Kind<CorsOrigin> = {
  placeholder: "ORIGIN",
  expected:
    "*, off, or origins separated by commas, such as https://app.example,http://localhost:3000",
  read(raw) {
    if (raw === "*") return raw;
    if (typeof raw === "string" && parseSwitch(raw) === false) return "off";
    const parts = typeof raw === "string" ? splitList(raw) : raw;
    if (!Array.isArray(parts) || parts.length === 0) return undefined;
    const origins: string[] = [];
    for (const part of parts) {
      const origin = typeof part === "string" ? part.trim() : "";
      if (!isOrigin(origin)) return undefined;
      origins.push(origin);
    }
    return origins;
  },
  write: (value) => typeof value === "string" ? value : value.join(","),
  hint(text) {
    if (/(?:^|,)\s*(?:null\s*(?:,|$)|file:)/.test(text)) {
      return "; a local file has no origin, so serve the page from http://localhost";
    }
    return /:\/\/[^,]*\//.test(text)
      ? "; an origin has no path and no slash at the end"
      : undefined;
  },
};

/**
 * Checks for the exact form of `Origin` that browsers send, since no other would ever match.
 * Allows the custom schemes of apps, as in `capacitor://localhost`.
 */
function isOrigin(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.host === "" || /^(?:wss?|ftp|file):$/.test(url.protocol)) return false;
  return `${url.protocol}//${url.host}` === text;
}

/** Addresses, separated by commas. */
export const hostPorts: Kind<readonly HostPort[]> = {
  placeholder: "HOST:PORT",
  expected: "HOST:PORT, such as node-1:14437; several are separated by commas",
  read(raw) {
    const parts = typeof raw === "string" ? splitList(raw) : raw;
    if (!Array.isArray(parts)) return undefined;
    const found = parts.filter((part) => part !== "").map((part) => hostPort.read(part));
    const addresses = found.filter((address) => address !== undefined && address.port > 0);
    return addresses.length === found.length ? addresses as HostPort[] : undefined;
  },
  write: (addresses) => addresses.map(writeHostPort).join(","),
};

function readHostPort(text: string): HostPort | undefined {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9._-]+)):([0-9]{1,5})$/.exec(text);
  if (match === null) return undefined;
  const port = Number(match[3]);
  const hostname = match[1] ?? match[2];
  return hostname === undefined || port > 65_535 ? undefined : { hostname, port };
}

function writeHostPort({ hostname, port }: HostPort): string {
  return formatHostPort(hostname, port);
}

/** @param withUnit parses a text that isn't a bare number */
function readAmount(
  raw: unknown,
  withUnit?: (text: string) => number | undefined,
): number | undefined {
  if (typeof raw === "number") return raw;
  if (typeof raw !== "string") return undefined;
  return /^\s*[0-9]+\s*$/.test(raw) ? Number(raw) : withUnit?.(raw);
}

/** Formats a value in the largest unit that leaves no remainder. */
function writeUnits(value: number, units: Readonly<Record<string, number>>): string {
  let written = String(value);
  for (const [unit, factor] of Object.entries(units)) {
    if (value >= factor && value % factor === 0) written = `${value / factor}${unit}`;
  }
  return written;
}

function within(value: number | undefined, least: number, most: number): number | undefined {
  if (value === undefined || !Number.isSafeInteger(value)) return undefined;
  return value >= least && value <= most ? value : undefined;
}

/** A host name in the header `Host`, without the port. */
const HOST_NAME = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,252}$/;

/** Host names separated by commas. */
export const hostNames: Kind<readonly string[]> = {
  placeholder: "NAME",
  expected: "host names separated by commas, such as ursula-1,ursula-1.example",
  read(raw) {
    const names = typeof raw === "string" ? splitList(raw) : raw;
    if (!Array.isArray(names)) return undefined;
    const isName = (name: unknown) => typeof name === "string" && HOST_NAME.test(name);
    return names.every(isName) ? names.map((name: string) => name.toLowerCase()) : undefined;
  },
  write: (names) => names.join(","),
};

/** One node of the cluster, as configured. */
export interface RaftPeer {
  /** A positive integer. */
  readonly nodeId: number;
  /** URL at which clients reach the node, such as `http://10.0.0.1:4437`. */
  readonly url: string;
  /** Address for other nodes. Default: the host of `url`, with its port plus 10000. */
  readonly cluster?: HostPort;
}

/** The highest node id: messages between nodes have 4 bytes for it. */
export const NODE_ID_MAX = 0xffff_ffff;
const nodeIds = integer(1, NODE_ID_MAX);
/** Maximum number of nodes in a cluster. */
const PEERS_MAX = 64;

/** Peers, separated by commas or white space, or the objects of a cluster file. */
export const raftPeers: Kind<readonly RaftPeer[]> = {
  placeholder: "ID=URL[,cluster=HOST:PORT]",
  expected: "ID=URL[,cluster=HOST:PORT], such as 1=http://10.0.0.1:4437, each id once",
  read(raw) {
    const items = typeof raw === "string" ? itemsOf(raw) : raw;
    if (!Array.isArray(items) || items.length > PEERS_MAX) return undefined;
    const peers: RaftPeer[] = [];
    for (const item of items) {
      const peer = typeof item === "string" ? readPeerText(item) : readPeerObject(item);
      if (peer === undefined) return undefined;
      if (peers.some(({ nodeId }) => nodeId === peer.nodeId)) return undefined;
      peers.push(peer);
    }
    return peers;
  },
  write: (peers) => peers.map(writePeer).join(","),
};

function writePeer({ nodeId, url, cluster }: RaftPeer): string {
  return `${nodeId}=${url}${cluster === undefined ? "" : `,cluster=${hostPort.write(cluster)}`}`;
}

/** Splits a list of peers. A `cluster=…` word stays with the peer before it. */
function itemsOf(text: string): string[] {
  const items: string[] = [];
  for (const part of splitList(text)) {
    const last = items.length - 1;
    if (part.startsWith("cluster=") && last >= 0) items[last] += `,${part}`;
    else if (part !== "") items.push(part);
  }
  return items;
}

function readPeerText(text: string): RaftPeer | undefined {
  const match = /^([0-9]{1,16})=([^,\s]+)(?:,cluster=([^,\s]+))?$/.exec(text.trim());
  return match === null ? undefined : peerFrom(Number(match[1]), match[2], match[3]);
}

/** Reads an object from a cluster file (`node_id`) or from a program (`nodeId`). */
function readPeerObject(item: unknown): RaftPeer | undefined {
  if (typeof item !== "object" || item === null) return undefined;
  const { node_id, nodeId = node_id, url, cluster, ...rest }: Record<string, unknown> = { ...item };
  return Object.keys(rest).length > 0 ? undefined : peerFrom(nodeId, url, cluster);
}

function peerFrom(id: unknown, url: unknown, cluster: unknown): RaftPeer | undefined {
  const nodeId = nodeIds.read(id);
  if (nodeId === undefined) return undefined;
  const origin = typeof url === "string" ? originOf(url) : undefined;
  if (origin === undefined) return undefined;
  if (cluster === undefined) return { nodeId, url: origin };
  const address = hostPort.read(cluster);
  // Port 0 lets the system choose a port, which other nodes couldn't know.
  if (address === undefined || address.port === 0) return undefined;
  return { nodeId, url: origin, cluster: address };
}

function originOf(text: string): string | undefined {
  const url = URL.parse(text);
  const isOrigin = url !== null && /^https?:$/.test(url.protocol) && url.pathname === "/" &&
    url.search === "" && url.hash === "" && url.username === "" && url.password === "";
  return isOrigin ? url.origin : undefined;
}
