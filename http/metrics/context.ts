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
  /** When its certificates expire. */
  readonly certificates: readonly CertificateFacts[];
  /** Undefined if the node runs inside another program. */
  readonly process: ProcessUsage | undefined;
  /** Whether it is shutting down. */
  readonly stopping: boolean;
  /** Whether it leads as few groups as possible. */
  readonly draining: boolean;
  /** False if the table of nodes gives it no groups, whatever other nodes do. @default true */
  readonly takesGroups?: boolean;
  /** The nodes that should have a zone, and don't. */
  readonly lackingZones?: readonly number[] | undefined;
  readonly groups: readonly GroupFacts[];
  readonly shards: readonly ShardFacts[];
  /** Health of the cluster; undefined while the node starts. */
  readonly health?: Health | undefined;
  /** Whether the member of another node is connected. */
  readonly isConnected: (member: string) => boolean;
}

/** What the routes of health and metrics use. */
export interface MetricsContext extends Pick<SharedContext, "limiter"> {
  /** Asks all shards for their current state. */
  readonly facts: () => Promise<NodeFacts>;
}
