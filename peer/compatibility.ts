/**
 * Checks whether two nodes are compatible, and tells the operator what to do if they aren't.
 *
 * @module
 */

import { COMMAND_VERSION_MIN } from "../stream/mod.ts";
import { PEER_PROTOCOL_OLDEST, PEER_PROTOCOL_VERSION } from "./bounds.ts";
import type { Hello } from "./handshake.ts";
import type { Versions } from "./types.ts";

/** Why a handshake failed. Each kind is only reported once. */
type RefusalKind =
  | "protocol"
  | "stranger"
  | "version"
  | "hello"
  | "cluster"
  | "secret"
  | "formation"
  | "groups"
  | "commands"
  | "cold_store"
  | "node"
  | "proof"
  | "certificate"
  | "tls"
  | "refused";

/** A handshake failure that is caused by what one end has sent, not by the network. */
export class Refusal extends Error {
  readonly kind: RefusalKind;
  /** Id of the other node, if it has sent one. */
  nodeId: number | undefined;

  /**
   * @param message what is wrong with the other node, as a sentence without its subject, such as
   * "uses the cold store…"
   */
  constructor(kind: RefusalKind, message: string) {
    super(message);
    this.kind = kind;
    this.name = "Refusal";
  }
}

/** The peer protocol versions that this release supports. */
export const PROTOCOLS: Versions = { min: PEER_PROTOCOL_OLDEST, max: PEER_PROTOCOL_VERSION };

/** What to do about a node that is older than the last release. */
const SKIPPED_RELEASE =
  "stop all nodes and start them with this release, or roll this node back, " +
  "and first upgrade them all to 0.13.0, one release at a time, and finish that upgrade";

/** The version of the protocol between two nodes: the newest one that both support. */
export function commonProtocol(own: Versions = PROTOCOLS, other: Versions = PROTOCOLS): number {
  return Math.min(own.max, other.max);
}

/** Returns the refusal for two nodes that have no protocol version in common. */
export function protocolRefusal(other: Versions, own: Versions): Refusal {
  const advice = other.max < own.min
    ? SKIPPED_RELEASE
    : "upgrade this node (you can't skip releases while the cluster runs)";
  const detail = `speaks ${listed(other)} of the peer protocol, but this node speaks ` +
    `${listed(own)}; ${advice}`;
  return new Refusal("version", detail);
}

function overlap(one: Versions, other: Versions): boolean {
  return one.min <= other.max && one.max >= other.min;
}

function listed({ min, max }: Versions): string {
  return min === max ? `version ${min}` : `versions ${min} to ${max}`;
}

/**
 * Whether nodes with these formation ids may communicate. A node that hasn't joined a cluster yet
 * has an empty id, which matches any other.
 */
export function sameFormation(one: string, other: string): boolean {
  return one === "" || other === "" || one === other;
}

/**
 * Node id of a node that wants to join the cluster and has no id yet. It adopts the cluster-wide
 * settings, so the handshake doesn't compare them.
 */
export const GUEST = 0;
/** Wildcard node id in an address, for a joining node that doesn't know the id of its peer. */
export const ANY_NODE = 0xffffffff;

/** Returns why two nodes are incompatible, and how to fix it; undefined if they are compatible. */
export function mismatchOf(own: Hello, hello: Hello): Refusal | undefined {
  const { clusterId, groupCount, coldStore, protocols = PROTOCOLS } = own;
  const isGuest = own.nodeId === GUEST || hello.nodeId === GUEST;
  const other = isGuest ? { ...hello, clusterId, groupCount, coldStore } : hello;
  const { protocols: spoken = PROTOCOLS } = other;
  if (!overlap(spoken, protocols)) return protocolRefusal(spoken, protocols);
  if (other.clusterId !== own.clusterId) {
    const detail = `belongs to cluster ${named(other.clusterId)}, but this node belongs to ` +
      `${named(own.clusterId)}; correct --raft-peer, or set the same --cluster-id on all nodes`;
    return new Refusal("cluster", detail);
  }
  if (other.secret !== own.secret) {
    const detail = other.secret
      ? "has a cluster secret, but this node has none"
      : "has no cluster secret, but this node has one";
    return new Refusal("secret", `${detail}; ${SAME_SECRET}`);
  }
  if (!sameFormation(own.formationId, other.formationId)) {
    const ids = `${named(other.formationId)}, the one of this node is ${named(own.formationId)}`;
    const detail = `belongs to another cluster with the same id: its formation is ${ids}; one of ` +
      "them was started with the wrong data directory";
    return new Refusal("formation", detail);
  }
  if (other.groupCount !== own.groupCount) {
    const detail = `has ${other.groupCount} Raft groups, but this node has ${own.groupCount}; ` +
      "set the same --raft-group-count on all nodes";
    return new Refusal("groups", detail);
  }
  const [ours, theirs] = [own.commandVersions, other.commandVersions];
  // Releases can share a protocol version. Once the cluster uses a newer command version than the
  // last release's, this node can't be rolled back, so the advice below applies.
  if (ours.min === COMMAND_VERSION_MIN && theirs.max < ours.min) {
    const detail = `supports command ${listed(theirs)}, but this node needs version ${ours.min}`;
    return new Refusal("commands", `${detail}; ${SKIPPED_RELEASE}`);
  }
  if (!overlap(theirs, ours)) {
    const detail = theirs.max < ours.min
      ? `can't read the cluster's data: it supports command ${listed(theirs)}, but the cluster ` +
        `uses version ${ours.min}; upgrade that node`
      : `uses command version ${theirs.min}, but this node only supports ${listed(ours)}; ` +
        "upgrade this node";
    return new Refusal("commands", detail);
  }
  const stores = own.coldStore.split(MOVES_TO);
  if (!other.coldStore.split(MOVES_TO).some((store) => stores.includes(store))) {
    const detail = `uses the cold store ${named(other.coldStore)}, but this node uses ` +
      `${named(own.coldStore)}; set the same cold storage options on all nodes`;
    return new Refusal("cold_store", detail);
  }
}

/**
 * A node that is moving its objects to another cold store names both stores in its handshake,
 * separated by this. Its peers may be configured with either store.
 */
export const MOVES_TO = ">";

/** Advice for error messages about mismatched secrets. */
export const SAME_SECRET = "set the same URSULA_CLUSTER_SECRET on all nodes";

/** Advice for error messages about an unexpected node id. */
export const CHECK_IDS = "check --raft-node-id and --raft-peer";

function named(id: string): string {
  return id === "" ? "none" : `"${id}"`;
}
