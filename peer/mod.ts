/**
 * Connections between nodes.
 *
 * Each shard of a node has a {@linkcode PeerPlane}, which connects to all peers. The shard sends
 * its messages and calls on these connections, and gets each reply on the connection of the call.
 * Any shard of the peer can accept a connection, but a link prefers one of them (`pairing.ts`).
 *
 * ```text
 * send ─► control ─┐  one write at a time, with everything   ┌─► onMessage
 * send ─► bulk ────┴► from one turn: first control, then ──► ┤   one copy, in memory of its own
 * call ─► bulk        bulk                                   └─► onCall ─► respond ─► …
 * ```
 *
 * Control messages can't overtake bulk data in the kernel's socket buffer. So each end reports what
 * it has read, and the bulk data in flight is limited: it should not add more than 25 ms to the
 * link's latency (`frame_sender.ts`). Bulk messages above 256 KiB are sent in pieces, interleaved
 * with other messages.
 *
 * Messages are never duplicated. Messages of the same kind and priority stay in order, unless
 * their `flow` differs or the kind is `unordered`. One-way messages on a new connection can overtake
 * those on the old one. If a connection breaks, queued and in-flight messages are lost. `send` returns
 * false if it drops a message at once, because there is no connection or the queue is full.
 *
 * A connection begins with a handshake: both ends identify themselves, and prove that they know the
 * secret if there is one. A connection ends when it breaks, after 2 s without data (idle nodes send
 * pings), when the other end violates the protocol, or when the peer connects with another store
 * id. After a break, a link probes whether large packets pass (`link_quality.ts`).
 *
 * @module
 */

export * from "./types.ts";
export { PEER_PROTOCOL_VERSION } from "./bounds.ts";
export { CallTable } from "./call_table.ts";
export { ClockSkew, WALL_OFFSET_MS_MAX } from "./clock_skew.ts";
export { ANY_NODE, GUEST, MOVES_TO } from "./compatibility.ts";
export type { PeerProblem } from "./context.ts";
export { FITNESS, type Fitness, IMPAIRED, impairmentsOf, rankOf } from "./fitness.ts";
export { matchSecrets, proveSecrets, secretMatchesIn } from "./secrets.ts";
export { causeOf, copyProblem, isOtherVersion, PeerPlane } from "./plane.ts";
