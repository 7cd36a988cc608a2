/**
 * Reads the state of the cluster from any node.
 *
 * @module
 */

import * as paths from "../../client/encoding/path.ts";
import { ignoreErrors } from "../../client/errors.ts";
import { ADMIN_PATHS, type NodeMetrics } from "../../protocol/admin/api.ts";
import { mergeBusy } from "../../protocol/admin/busy.ts";
import type { BackupList, Operation } from "../../protocol/admin/schemas/backups.ts";
import type {
  BusyStreamList,
  NodeSample,
  NodeSamples,
} from "../../protocol/admin/schemas/monitoring.ts";
import type { NodeList } from "../../protocol/admin/schemas/nodes.ts";
import type {
  DeadLetter,
  DeadLetterList,
  EventsRetried,
  SubscriptionList,
  SubscriptionStatus,
} from "../../protocol/admin/schemas/subscriptions.ts";
import { send, sendForJson } from "./server.ts";

/** A value and its limit. */
export interface Bound {
  readonly now: number;
  readonly max: number;
}

/** Metrics of a node. The console shows more of them than other clients. */
export interface NodeReport extends NodeMetrics {
  readonly not_ready_because: string | null;
  readonly process: { readonly resident_bytes: number } | null;
  readonly bounds: Readonly<Record<string, Bound>>;
  /** Null without cold storage. */
  readonly cold: {
    readonly stored_bytes: number;
    readonly objects: number;
    readonly bytes: number;
    readonly backlog_bytes: number;
    readonly upload_failures: number;
    readonly read_failures: number;
  } | null;
  readonly backups: {
    readonly failing: boolean;
    readonly interval_ms: number;
    readonly last_ms: number | null;
    readonly due_ms: number | null;
    readonly problem: string | null;
  } | null;
}

/** A node of the cluster. */
export interface ClusterNode {
  readonly id: number;
  /** Undefined if the node doesn't respond. */
  readonly report: NodeReport | undefined;
  /** Why it doesn't respond, in a few words. */
  readonly problem: string | undefined;
}

/** Returns all nodes, sorted by id. */
export async function readNodes(signal: AbortSignal): Promise<readonly ClusterNode[]> {
  const { nodes } = await sendForJson<NodeList>(ADMIN_PATHS.nodes, { signal });
  return await Promise.all(nodes.map(async ({ node_id: id, reachable, problem }) => {
    if (!reachable) return { id, report: undefined, problem: problem ?? "doesn't respond" };
    try {
      const path = ADMIN_PATHS.onNode(id, ADMIN_PATHS.metrics);
      return { id, report: await sendForJson<NodeReport>(path, { signal }), problem: undefined };
    } catch (reason) {
      signal.throwIfAborted();
      return { id, report: undefined, problem: reason instanceof Error ? reason.message : "" };
    }
  }));
}

/** Returns the busiest streams and callers first, for the clients of all nodes that respond. */
export async function readBusy(signal: AbortSignal): Promise<BusyStreamList> {
  const { nodes } = await sendForJson<NodeList>(ADMIN_PATHS.nodes, { signal });
  const reachable = nodes.filter(({ reachable }) => reachable);
  return mergeBusy(
    await Promise.all(reachable.map(async ({ node_id }) => {
      const path = ADMIN_PATHS.onNode(node_id, ADMIN_PATHS.busyStreams);
      try {
        return await sendForJson<BusyStreamList>(path, { signal });
      } catch (reason) {
        if (reachable.length === 1) throw reason;
        signal.throwIfAborted();
        return { streams: [], senders: [] };
      }
    })),
  );
}

/** The activity of a node in the last 15 minutes. */
export interface NodeHistory {
  readonly samples: readonly NodeSample[];
  /** Whether the node doesn't respond with newer samples. */
  readonly isOld: boolean;
}

/** Returns the activity of these nodes. Without a response, they keep those from `before`. */
export async function readSamples(
  ids: readonly number[],
  before: ReadonlyMap<number, NodeHistory>,
  signal: AbortSignal,
): Promise<ReadonlyMap<number, NodeHistory>> {
  const all = await Promise.all(ids.map(async (id): Promise<[number, NodeHistory]> => {
    try {
      const path = ADMIN_PATHS.onNode(id, ADMIN_PATHS.samples);
      const { samples } = await sendForJson<NodeSamples>(path, { signal });
      return [id, { samples, isOld: false }];
    } catch {
      signal.throwIfAborted();
      return [id, { samples: before.get(id)?.samples ?? [], isOld: true }];
    }
  }));
  return new Map(all);
}

/** Returns the path for draining a node with POST, or ending this with DELETE. */
export function drainPath(node: number): string {
  return ADMIN_PATHS.onNode(node, ADMIN_PATHS.maintenance);
}

/** Returns the path for changing the leader of a group. Only its current leader can do that. */
export function transferPath(leader: number, group: number, to: number): string {
  return ADMIN_PATHS.onNode(leader, ADMIN_PATHS.transfer(group, to));
}

/** Sends a command of an operator. */
export async function order(method: "POST" | "DELETE", path: string): Promise<void> {
  await send(path, { method });
}

/** Returns all subscriptions. */
export function readSubscriptions(signal: AbortSignal): Promise<SubscriptionList> {
  return sendForJson<SubscriptionList>(ADMIN_PATHS.subscriptions, { signal });
}

/** A dead letter with the offset of its page, and a key that is unique in its list. */
export type PagedLetter = DeadLetter & { readonly page: string; readonly key: string };

/** Returns up to `count` letters: the oldest open ones, and then the newest resolved ones. */
export async function readLetters(
  bucket: string | null,
  id: string,
  count: number,
  signal: AbortSignal,
): Promise<PagedLetter[]> {
  const found: Record<DeadLetter["status"], PagedLetter[]> = { open: [], resolved: [] };
  for (let page = "-1", more = true; more && found.open.length < count;) {
    const path = ADMIN_PATHS.deadLetters(bucket, id, page);
    const reading = sendForJson<DeadLetterList>(path, { signal });
    // That error means that the subscription has no dead-letter queue.
    const part = await ignoreErrors(["invalid_subscription"], reading);
    if (part === undefined) break;
    for (const [at, letter] of part.letters.entries()) {
      found[letter.status].push({ ...letter, page, key: `${page} ${at} ${letter.id}` });
    }
    found.resolved = found.resolved.slice(-count);
    ({ next_offset: page, more } = part);
  }
  return [...found.open, ...found.resolved.reverse()].slice(0, count);
}

/** Retries or discards one letter. Returns whether that has changed it. */
export async function changeLetter(path: string): Promise<boolean> {
  return (await sendForJson<EventsRetried>(path, { method: "POST" })).events > 0;
}

/** Lets workers have the events of all open dead letters again. Returns how many they get. */
export async function retryEvents(bucket: string | null, id: string): Promise<number> {
  let events = 0;
  for (let from: string | undefined = "-1"; from !== undefined;) {
    const path = ADMIN_PATHS.retryEvents(bucket, id, from);
    const part: EventsRetried = await sendForJson(path, { method: "POST" });
    events += part.events;
    from = part.more ? part.next_offset : undefined;
  }
  return events;
}

/** Ends a request before the console would take its silence for that of the server. */
const LIST_MS_MAX = 30_000;

/** Returns all backups. */
export async function readBackups(signal: AbortSignal): Promise<BackupList> {
  const late = AbortSignal.timeout(LIST_MS_MAX);
  try {
    return await sendForJson(ADMIN_PATHS.backups, { signal: AbortSignal.any([signal, late]) });
  } catch (reason) {
    throw late.aborted ? new Error("cold storage doesn't list the backups in time") : reason;
  }
}

/** Starts a backup, which goes on after the response. */
export function beginBackup(): Promise<Operation> {
  return sendForJson<Operation>(ADMIN_PATHS.backups, { method: "POST" });
}

/** Returns the progress or the result of a backup. */
export function readOperation(id: string, signal: AbortSignal): Promise<Operation> {
  return sendForJson<Operation>(ADMIN_PATHS.operation(id), { signal });
}

/** A stream of a subscription. */
export interface LinkedStream {
  readonly path: string;
  readonly acked_offset: string;
  readonly tail_offset: string;
  readonly has_pending: boolean;
  readonly last_error?: string;
}

/** The fields of a subscription that its status doesn't have. */
export interface Linked {
  readonly pattern?: string | null;
  readonly dead_letter_stream?: string;
  /** Those that fail come first. */
  readonly streams: readonly LinkedStream[];
}

/** Returns the path of a subscription, or undefined for a name such as `..`, which has none. */
export function subscriptionPath({ bucket, id }: SubscriptionStatus): string | undefined {
  return paths.isSegment(id) ? paths.subscriptionPath(id, bucket ?? undefined) : undefined;
}

/** Returns a subscription with its streams, or with those below a prefix. */
export async function readLinked(
  { bucket, id }: SubscriptionStatus,
  signal: AbortSignal,
  prefix?: string,
): Promise<Linked> {
  const query = prefix === undefined ? "" : `?${new URLSearchParams({ prefix })}`;
  const path = paths.subscriptionPath(id, bucket ?? undefined);
  return await sendForJson<Linked>(path + query, { signal });
}
