import { isObject } from "../protocol/json.ts";
import { DuplicateKey, parseJsonc } from "../protocol/mod.ts";
import { UsageError } from "./errors.ts";

/** The addresses of a node. */
export interface NodeAddress {
  /** Undefined with `--url`: then the node is asked for its id. */
  readonly id: number | undefined;
  /** URL of the client port, without a trailing slash. */
  readonly httpUrl: string;
  /** URL of the admin port, without a trailing slash. */
  readonly adminUrl: string;
  /** Replaces `{host}` in a restart command. */
  readonly host: string;
  /** Replaces `{name}` in a restart command. */
  readonly name?: string;
  /** Replaces `{instance_id}` in a restart command. */
  readonly instanceId?: string;
}

/** The nodes of a cluster. */
export interface Manifest {
  readonly nodes: readonly NodeAddress[];
}

/** The default address of a node. */
export const DEFAULT_URL = "http://127.0.0.1:4437";

const TOP_KEYS = ["nodes"];
const NODE_KEYS = ["id", "http_url", "admin_url", "host", "name", "instance_id"];
/** Top-level keys that only occur in manifests for the ursulactl of Ursula in Rust. */
const RUST_TOP_KEYS = ["http_port", "port"];
const RUST_NODE_KEYS = [
  "public_ip",
  "private_ip",
  "http_port",
  "port",
  "admin_port",
  "ssh_host",
];
const DEFAULT_PORT = 4437;
/** Host names and IP addresses. All of these characters are safe in a shell command. */
const HOST = /^[A-Za-z0-9._:[\]%@-]+$/;

/**
 * Parses `{"nodes":[{"id":1,"http_url":"http://…:4437","admin_url":"http://…:4438","host":"…"}]}`.
 * `admin_url` defaults to the port after that of `http_url`, and `host` to its host. Comments,
 * trailing commas and quoted numbers are accepted, as in a node's config file.
 *
 * @param source the manifest's name in error messages, such as a path
 * @throws {UsageError} that names the invalid field
 */
export function parseManifest(text: string, source: string): Manifest {
  let json: unknown;
  try {
    json = parseJsonc(text);
  } catch (error) {
    if (error instanceof DuplicateKey) throw new UsageError(`${source}: ${error.message}`);
    throw new UsageError(`${source}: not valid JSON: ${(error as Error).message}`);
  }
  const wrong = (field: string, expected: string) =>
    new UsageError(`${source}: ${field}: expected ${expected}`);
  const top = recordOf(Array.isArray(json) ? { nodes: json } : json);
  if (top === undefined) throw wrong("the manifest", 'an object such as {"nodes":[…]}');
  refuseUnknown(top, TOP_KEYS, RUST_TOP_KEYS, source, "");
  if (!Array.isArray(top.nodes) || top.nodes.length === 0) {
    throw wrong("nodes", "a list of at least one node");
  }
  const ids = new Set<number>();
  const nodes = top.nodes.map((entry: unknown, at): NodeAddress => {
    const field = `nodes[${at}]`;
    const node = recordOf(entry);
    if (node === undefined) throw wrong(field, "an object with id and http_url");
    refuseUnknown(node, NODE_KEYS, RUST_NODE_KEYS, source, `${field}.`);
    const { http_url = rustUrlOf(node, top), host } = node;
    const id = wholeOf(node.id);
    if (id === undefined) throw wrong(`${field}.id`, "a whole number above 0");
    if (ids.has(id)) throw wrong(`${field}.id`, `a unique id, but ${id} is used twice`);
    ids.add(id);
    const url = urlOf(http_url);
    if (url === undefined) throw wrong(`${field}.http_url`, "a URL such as http://10.0.0.1:4437");
    const { admin_port, admin_url = withPort(url, admin_port) } = node;
    const admin = admin_url === undefined ? defaultAdminUrl(url) : urlOf(admin_url);
    if (admin === undefined) {
      throw wrong(`${field}.admin_url`, "a URL such as http://10.0.0.1:4438");
    }
    if (host !== undefined && (typeof host !== "string" || !HOST.test(host))) {
      throw wrong(`${field}.host`, "a host name or IP address");
    }
    const name = labelOf(node.name), instanceId = labelOf(node.instance_id);
    return {
      ...address(id, url, admin, host as string | undefined),
      ...name !== undefined && { name },
      ...instanceId !== undefined && { instanceId },
    };
  });
  for (const [at, { id, adminUrl }] of nodes.entries()) {
    const before = nodes.findIndex((node) => node.adminUrl === adminUrl);
    if (before === at) continue;
    throw wrong(`nodes[${at}]`, `another address than that of node ${nodes[before]?.id} for ${id}`);
  }
  return { nodes };
}

/** A manifest of the nodes given as `--url`. @throws {UsageError} when a URL is invalid */
export function manifestOf(urls: readonly string[]): Manifest {
  return {
    nodes: urls.map((text) => {
      const url = urlOf(text);
      if (url === undefined) {
        throw new UsageError(`--url: expected a URL such as ${DEFAULT_URL}, got ${text}`);
      }
      return address(undefined, url, defaultAdminUrl(url), undefined);
    }),
  };
}

function address(
  id: number | undefined,
  http: URL,
  admin: URL,
  host: string | undefined,
): NodeAddress {
  const text = (url: URL) => url.href.replace(/\/$/, "");
  return { id, httpUrl: text(http), adminUrl: text(admin), host: host ?? http.hostname };
}

/** Returns the default admin URL of a node: its client URL, with the port number plus one. */
function defaultAdminUrl(url: URL): URL {
  const beside = new URL(url);
  const port = url.port === "" ? (url.protocol === "https:" ? 443 : 80) : Number(url.port);
  beside.port = String(port + 1);
  return beside;
}

function urlOf(value: unknown): URL | undefined {
  if (typeof value !== "string" || !URL.canParse(value)) return undefined;
  const url = new URL(value);
  const isPlain = (url.protocol === "http:" || url.protocol === "https:") &&
    url.search === "" && url.hash === "" && url.username === "" && url.password === "";
  return isPlain && HOST.test(url.hostname) ? url : undefined;
}

function recordOf(value: unknown): Record<string, unknown> | undefined {
  return isObject(value) ? value : undefined;
}

/** Returns a string or an exact integer as text. Other values are ignored. */
function labelOf(value: unknown): string | undefined {
  return typeof value === "string" || Number.isSafeInteger(value) ? String(value) : undefined;
}

/** Parses a positive integer, given as a number or a string. */
function wholeOf(value: unknown): number | undefined {
  const number = typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value;
  return Number.isSafeInteger(number) && Number(number) > 0 ? Number(number) : undefined;
}

/** Builds a node's client URL from a manifest for Ursula in Rust, which has IP addresses. */
function rustUrlOf(
  node: Record<string, unknown>,
  top: Record<string, unknown>,
): string | undefined {
  const ip = node.public_ip || node.private_ip;
  const port = node.http_port ?? node.port ?? top.http_port ?? top.port ?? DEFAULT_PORT;
  return ip === undefined ? undefined : `http://${ip}:${port}`;
}

function withPort({ protocol, hostname }: URL, port: unknown): string | undefined {
  return port === undefined ? undefined : `${protocol}//${hostname}:${port}`;
}

function refuseUnknown(
  record: Record<string, unknown>,
  known: readonly string[],
  ofRust: readonly string[],
  source: string,
  prefix: string,
): void {
  const unknown = Object.keys(record).find((key) => !known.includes(key) && !ofRust.includes(key));
  if (unknown === undefined) return;
  throw new UsageError(
    `${source}: unknown key ${prefix}${unknown}: expected one of ${known.join(", ")}`,
  );
}
