import type { Clock, LogLine, Random, Tracer } from "../../io/mod.ts";
import type { PeerPlane } from "../../peer/mod.ts";
import {
  Doorbell,
  type FanOut,
  journalOf,
  Line,
  type LineEnd,
  Mailbox,
  NodeGroups,
  Replicas,
  type RunningShard,
  ServedWatches,
  shardOf,
  type ShardSetup,
} from "../../shard/mod.ts";
import { Cluster } from "./cluster.ts";

/** Options of {@linkcode connectShard}. */
export interface ShardRoutingOptions {
  /** The shard to connect. It handles the incoming requests for its own groups. */
  readonly running: RunningShard & { readonly zone: string; readonly fanOut: FanOut };
  readonly setup: ShardSetup;
  readonly io: {
    readonly clock: Clock;
    readonly random: Random;
    readonly tracer?: Tracer | undefined;
  };
  /** Connections to the other shards, by index; undefined for this shard. */
  readonly lines: readonly (LineEnd | undefined)[];
  /** Connections to the other nodes. */
  readonly peers: PeerPlane;
  /** The nodes that should have a group; undefined while that isn't known. */
  readonly nodesOf: (group: number) => readonly number[] | undefined;
  readonly log: LogLine;
}

/** A shard's routes to groups on other shards and nodes, and their routes to its own groups. */
export interface ShardRouting {
  /** The other shards of this node, by index; undefined for this shard. */
  readonly mailboxes: readonly (Mailbox | undefined)[];
  /** The groups of this node, on any of its shards. Never forwards a command to another node. */
  readonly local: NodeGroups;
  /** All groups, wherever their leaders are. */
  readonly cluster: Cluster;
  /** Streams that other nodes watch here. */
  readonly served: ServedWatches;
}

/** Connects a shard to the other shards of its node, and to the other nodes. */
export function connectShard(options: ShardRoutingOptions): ShardRouting {
  const { running, setup, io, lines, peers, nodesOf, log } = options;
  const { shard, zone, fanOut } = running;
  const { groupCount, journalCount, ownerCount } = setup;
  const { clock } = io;
  const replicas = new Replicas({ peers, clock, zone, nodesOf, log });
  const otherNodes = { ...io, peers, replicas, log };
  const ownerOf = (group: number): Mailbox | undefined =>
    mailboxes[shardOf(journalOf(group, journalCount), ownerCount)];
  const local = new NodeGroups(running, ownerOf, log, otherNodes);
  // A shard receives first and sends last, so that a command, its turn and its result can share one
  // iteration of the event loop.
  let doorbell: Doorbell | undefined;
  const mailboxes = lines.map((end) => {
    if (end === undefined) return undefined;
    doorbell ??= new Doorbell(end.ownBell, (listen) => clock.deferFirst(listen));
    return new Mailbox(new Line(end, doorbell), shard, local, (send) => clock.deferLast(send));
  });
  const cluster = new Cluster({
    ...otherNodes,
    nodeId: setup.cluster.self.nodeId,
    local,
    leaders: shard.leaders,
    largeBytes: setup.largeBodyBytes,
  });
  const served = new ServedWatches(local, groupCount, clock, fanOut, log);
  return { mailboxes, local, cluster, served };
}
