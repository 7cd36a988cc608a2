import type { ProcessUsage } from "../../io/machine.ts";
import type { Health, SettingStages } from "../../protocol/mod.ts";
import type { GroupFacts, ShardFacts } from "../../shard/mod.ts";
import type { SharedContext } from "../context.ts";
import type { CertificateFacts } from "../transport/certificates.ts";

/** Identifies the node. */
export interface NodeIdentity {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly version: string;
  /** Git commit of the program; null if it is unknown. */
  readonly commit?: string | null;
  readonly stages?: SettingStages;
}

/** State of the node, for health and metrics. */
export interface NodeFacts extends NodeIdentity {
  readonly uptimeMs: number;
  /** The node's clock, in ms since the Unix epoch. */
  readonly wallMs: number;
  /** The expiry dates of the node's certificates. */
  readonly certificates: readonly CertificateFacts[];
  /** The resource usage of the whole process, also if embedded. Undefined in some tests. */
  readonly process: ProcessUsage | undefined;
  /** Whether the node is shutting down. */
  readonly stopping: boolean;
  /** Whether the node is draining, and so leads as few groups as possible. */
  readonly draining: boolean;
  /** False if the placement table never assigns groups to this node. @default true */
  readonly takesGroups?: boolean;
  /** The nodes that have no availability zone set, although placing replicas safely needs one. */
  readonly lackingZones?: readonly number[] | undefined;
  readonly groups: readonly GroupFacts[];
  readonly shards: readonly ShardFacts[];
  /** Health of the cluster; undefined while the node starts. */
  readonly health?: Health | undefined;
  /** Whether the node of a Raft member is connected to this one. */
  readonly isConnected: (member: string) => boolean;
}

/** The dependencies of the health and metrics routes. */
export interface MetricsContext extends Pick<SharedContext, "limiter"> {
  /** Asks all shards for their current state. */
  readonly facts: () => Promise<NodeFacts>;
}
