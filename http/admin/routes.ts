import { ADMIN_PREFIX, type ErrorCode, parseDecimal, parsePath } from "../../protocol/mod.ts";

/** What a path of the admin address refers to. */
export type AdminRoute =
  /** Handled like a request of a client. */
  | { readonly kind: "streams" }
  | { readonly kind: "healthz" | "readyz" | "metrics" | "ursula_metrics" | "maintenance" }
  | { readonly kind: "upgrade" | "folds" | "nodes" | "samples" | "tokens" | "health" }
  | { readonly kind: "busy_streams" }
  /** For another node, or for this one if it has this id. */
  | {
    readonly kind: "other_node";
    readonly node: number;
    /** For {@linkcode routeOnNode}. */
    readonly path: string;
    readonly asked: AdminRoute;
  }
  | { readonly kind: "backups" }
  | { readonly kind: "subscriptions" | "resume_webhooks" | "retry_events" | "webhook_key" }
  | { readonly kind: "placement" }
  | { readonly kind: "node"; readonly node: number }
  | { readonly kind: "snapshot" | "purge" | "membership"; readonly group: number }
  | { readonly kind: "transfer" | "learner"; readonly group: number; readonly node: number }
  | { readonly kind: "flush_cold"; readonly key: string }
  | { readonly kind: "life"; readonly life: string }
  | { readonly kind: "backup" | "verify_backup"; readonly backup: string }
  | { readonly kind: "operation"; readonly operation: string }
  | { readonly kind: "file"; readonly key: string };

interface AdminPath {
  readonly path: string;
  readonly kind: AdminRoute["kind"];
  /** An example for the documentation. */
  readonly query?: string;
  /** What each method does, for the documentation. */
  readonly methods: Readonly<Record<string, string>>;
  /** Path below `/__ursula/nodes/{node}`, if any node can be asked for it. */
  readonly onNode?: string;
}

/** Clients have these routes, too. */
const GET = { GET: "", HEAD: "" };

/** All routes of the admin API. Only health checks need no token. */
export const ADMIN_ROUTES: readonly AdminPath[] = [
  { path: "/healthz", kind: "healthz", methods: GET },
  { path: "/readyz", kind: "readyz", methods: GET, onNode: "/readiness" },
  { path: "/metrics", kind: "metrics", methods: GET },
  { path: "/__ursula/metrics", kind: "ursula_metrics", methods: GET, onNode: "/metrics" },
  {
    path: "/__ursula/health",
    kind: "health",
    methods: { GET: "Get how the cluster is, in one sentence, and what to do" },
  },
  {
    path: "/__ursula/samples",
    kind: "samples",
    methods: { GET: "Get the load of the last 15 minutes, in steps of 5 seconds" },
    onNode: "/samples",
  },
  {
    path: "/__ursula/busy-streams",
    kind: "busy_streams",
    methods: { GET: "List the streams and the senders that keep this node busiest" },
    onNode: "/busy-streams",
  },
  {
    path: "/__ursula/tokens",
    kind: "tokens",
    methods: { GET: "List tokens, and when this node last got them" },
    onNode: "/tokens",
  },
  {
    path: "/__ursula/nodes",
    kind: "nodes",
    methods: { GET: "List the nodes of the cluster" },
  },
  {
    path: "/__ursula/nodes/{node}",
    kind: "node",
    methods: {
      DELETE: "Move the groups of a node to others, so that it can be removed",
      POST: "Keep a node that is leaving",
    },
  },
  {
    path: "/__ursula/placement",
    kind: "placement",
    query: "?replicas=3",
    methods: {
      GET: "List which nodes have how many groups",
      POST: "Set how many nodes have each group",
    },
  },
  {
    path: "/__ursula/leadership-shed/maintenance",
    kind: "maintenance",
    methods: {
      POST: "Drain this node: other nodes lead its groups",
      DELETE: "Let this node lead again",
    },
    onNode: "/leadership-shed/maintenance",
  },
  {
    path: "/__ursula/flush-cold/{bucket}/{stream}",
    kind: "flush_cold",
    methods: { POST: "Move the data of a stream to cold storage" },
  },
  {
    path: "/__ursula/cold/lives/{life}",
    kind: "life",
    methods: { DELETE: "[Forget a copy of the cluster](cold-storage.md#copies-of-a-cluster)" },
  },
  {
    path: "/__ursula/backups",
    kind: "backups",
    methods: { GET: "List backups", POST: "Begin a backup that stays until you delete it" },
  },
  {
    path: "/__ursula/backups/{backup}",
    kind: "backup",
    methods: { DELETE: "Delete a backup" },
  },
  {
    path: "/__ursula/backups/{backup}/verify",
    kind: "verify_backup",
    methods: { POST: "Begin to check all files of a backup" },
  },
  {
    path: "/__ursula/operations/{operation}",
    kind: "operation",
    methods: { GET: "Get the progress and result of an operation" },
  },
  {
    path: "/__ursula/files/{key}",
    kind: "file",
    methods: {
      GET: "Get a file of a backup; with `?objects`, list what a group's state refers to",
    },
  },
  {
    path: "/__ursula/upgrade",
    kind: "upgrade",
    methods: { POST: "Use the newest formats, which older releases can't read" },
  },
  {
    path: "/__ursula/subscriptions",
    kind: "subscriptions",
    methods: { GET: "List subscriptions, and what their workers do" },
  },
  {
    path: "/__ursula/subscriptions/resume",
    kind: "resume_webhooks",
    methods: { POST: "[Send webhooks again](subscriptions.md#after-a-recovery)" },
  },
  {
    path: "/__ursula/subscriptions/retry",
    kind: "retry_events",
    query: "?id=bot",
    methods: {
      POST: "[Retry events](subscriptions.md#several-workers-at-a-time) that were given up",
    },
  },
  {
    path: "/__ursula/webhook-key",
    kind: "webhook_key",
    methods: { POST: "[Sign webhooks with a new key](subscriptions.md#verify-signatures)" },
  },
  {
    path: "/__ursula/folds",
    kind: "folds",
    methods: { GET: "List folds, and how far they are" },
  },
  {
    path: "/__ursula/raft/{group}/snapshot",
    kind: "snapshot",
    methods: { POST: "Take a Raft snapshot" },
  },
  {
    path: "/__ursula/raft/{group}/purge",
    kind: "purge",
    methods: { POST: "Remove log entries that the Raft snapshot covers" },
  },
  {
    path: "/__ursula/raft/{group}/leader/transfer/{node}",
    kind: "transfer",
    methods: { POST: "Make another node the leader" },
    onNode: "/raft/{group}/leader/transfer/{node}",
  },
  {
    path: "/__ursula/raft/{group}/learners/{node}",
    kind: "learner",
    methods: { POST: "Add a replica that doesn't vote" },
  },
  {
    path: "/__ursula/raft/{group}/membership",
    kind: "membership",
    query: "?voters=1,2,3",
    methods: { POST: "Set the nodes that vote" },
  },
];

/** Methods of each kind of route. */
export const METHODS: Readonly<Record<AdminRoute["kind"], string>> = Object.fromEntries(
  ADMIN_ROUTES.map(({ kind, methods }) => [kind, Object.keys(methods).join(", ")]),
) as Record<AdminRoute["kind"], string>;

/** Routes that can be requested for any node. */
const NODE_ROUTES = ADMIN_ROUTES.flatMap(({ kind, onNode }) =>
  onNode === undefined ? [] : [{ path: onNode, kind }]
);

const NODE_ID_MAX = 0xffff_ffff;
const VOTERS = "voters=";
/** This path works for streams in all buckets. */
const STREAMS_PREFIX = "/v1/stream/";
const LIFE = /^[0-9a-f]{1,64}$/;
const FLUSH_PREFIX = `${ADMIN_PREFIX}/flush-cold/`;
const FILES_PREFIX = `${ADMIN_PREFIX}/files/`;
/** These are only compared with existing keys and ids. */
const KEY = /^(?:[a-z0-9_-]+\/)+[a-z0-9_-]+\.[a-z0-9]+$/;
const OTHER_NODE = /^\/__ursula\/nodes\/([^/]+)(\/.+)$/;
const OPERATION = /^[0-9a-f]{1,64}$/;
const BACKUP = /^[0-9a-z-]{1,64}$/;
/** Formats of these path segments. */
const SEGMENTS: Readonly<Record<string, RegExp>> = {
  "{life}": LIFE,
  "{operation}": OPERATION,
  "{backup}": BACKUP,
};

/**
 * Returns the route, or an error code if the path can't have one.
 *
 * @param rawPath as in the request line, without the query
 * @param groupCount number of groups in this cluster
 */
export function adminRoute(rawPath: string, groupCount: number): AdminRoute | ErrorCode {
  if (rawPath.startsWith(FLUSH_PREFIX)) return flushRoute(rawPath.slice(FLUSH_PREFIX.length));
  if (rawPath.startsWith(FILES_PREFIX)) {
    const key = rawPath.slice(FILES_PREFIX.length);
    return KEY.test(key) ? { kind: "file", key } : "not_found";
  }
  const [, text, path] = OTHER_NODE.exec(rawPath) ?? [];
  if (text !== undefined && path !== undefined) {
    const node = nodeId(text);
    if (node === undefined) return "invalid_node";
    const asked = routeOnNode(path, groupCount);
    return typeof asked === "string" ? asked : { kind: "other_node", node, path, asked };
  }
  const isOfClients = !rawPath.startsWith(`${ADMIN_PREFIX}/`);
  return find(rawPath, ADMIN_ROUTES, groupCount) ??
    (isOfClients ? { kind: "streams" } : "not_found");
}

/** Finds the route for a path below `/__ursula/nodes/{node}`. */
export function routeOnNode(path: string, groupCount: number): AdminRoute | ErrorCode {
  return find(path, NODE_ROUTES, groupCount) ?? "not_found";
}

function find(
  rawPath: string,
  routes: readonly Pick<AdminPath, "path" | "kind">[],
  groupCount: number,
): AdminRoute | ErrorCode | undefined {
  const segments = rawPath.split("/");
  const found = routes.find(({ path }) => fits(segments, path.split("/")));
  if (found === undefined) return undefined;
  const values: {
    group?: number;
    node?: number;
    life?: string;
    backup?: string;
    operation?: string;
  } = {};
  for (const [at, name] of found.path.split("/").entries()) {
    const text = segments[at] ?? "";
    if (name === "{life}") {
      values.life = text;
    } else if (name === "{backup}") {
      values.backup = text;
    } else if (name === "{operation}") {
      values.operation = text;
    } else if (name === "{group}") {
      values.group = parseDecimal(text);
      if (values.group === undefined || values.group >= groupCount) return "invalid_group";
    } else if (name === "{node}") {
      values.node = nodeId(text);
      if (values.node === undefined) return "invalid_node";
    }
  }
  // The path contains all values that this kind needs.
  return { kind: found.kind, ...values } as AdminRoute;
}

/** Whether a path matches a pattern, in which `{…}` stands for a segment. */
function fits(segments: readonly string[], pattern: readonly string[]): boolean {
  return segments.length === pattern.length &&
    pattern.every((part, at) => {
      const segment = segments[at] ?? "";
      return SEGMENTS[part]?.test(segment) ?? (part.startsWith("{") || part === segment);
    });
}

/** Parses `voters=1,2,3` in a query. Returns undefined if it isn't valid. */
export function parseVoters(search: string): number[] | undefined {
  const parts = search.replace(/^\?/, "").split("&").filter((part) => part.startsWith(VOTERS));
  const [part] = parts;
  if (part === undefined || parts.length > 1) return undefined;
  const voters: number[] = [];
  for (const text of part.slice(VOTERS.length).replaceAll(/%2c/gi, ",").split(",")) {
    const node = nodeId(text);
    if (node === undefined || voters.includes(node)) return undefined;
    voters.push(node);
  }
  return voters;
}

function nodeId(text: string): number | undefined {
  const id = parseDecimal(text);
  return id !== undefined && id >= 1 && id <= NODE_ID_MAX ? id : undefined;
}

/** Parses bucket and stream like requests of clients. */
function flushRoute(rawKey: string): AdminRoute | ErrorCode {
  if (!rawKey.includes("/")) return "not_found";
  const route = parsePath(STREAMS_PREFIX + rawKey);
  return typeof route === "string" ? route : { kind: "flush_cold", key: route.key };
}
