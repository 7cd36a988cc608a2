/** Which nodes the cluster has, and which groups they have: `GET /__ursula/placement`. */
export interface PlacementReport {
  /** Voters that each group should have; null if all nodes have all groups. */
  readonly replicas: number | null;
  /** When the groups of a lost node get new replicas, in ms. */
  readonly replace_after_ms: number | null;
  /** Empty if all nodes have all groups. */
  readonly nodes: readonly PlacedNodeReport[];
  /** Groups that don't have the nodes that they should have, and are on their way. */
  readonly moving: number;
  /** What these groups are doing, the most frequent first. Older nodes don't say it. */
  readonly moves?: readonly PlacementMove[];
  /** Groups with fewer voters than `replicas`. */
  readonly groups_short: number;
  /** Groups with several voters in one zone, although there are others. */
  readonly groups_in_one_zone: number;
  /** As many nodes can have replicas: one for each of all groups' replicas. */
  readonly nodes_max: number;
}

/** Groups that are on their way for the same reason. */
export interface PlacementMove {
  /** Such as `copying to node 4, 40 %`, `waiting for node 5` or `no progress for 2 m 0 s, because …`. */
  readonly reason: string;
  readonly groups: number;
}

/** A node of a {@linkcode PlacementReport}. */
export interface PlacedNodeReport {
  readonly node_id: number;
  /** Its address for clients. */
  readonly url: string;
  readonly zone: string;
  readonly role: "full" | "reader";
  /**
   * - `active`: it is in use.
   * - `absent`: no other node reaches it.
   * - `lost`: it was absent for too long, and others have got its groups.
   * - `leaving`: its groups move to other nodes.
   * - `removable`: it has no groups any more, so its machine can go.
   */
  readonly state: "active" | "absent" | "lost" | "leaving" | "removable";
  /** Groups that it has now. */
  readonly groups: number;
  /** Groups that it should have. */
  readonly groups_planned: number;
  /** Groups that it leads. */
  readonly leads: number;
}
