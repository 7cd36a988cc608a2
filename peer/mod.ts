/**
 * Connections between nodes.
 *
 * Each shard of a node has a {@linkcode PeerPlane}, which connects to all peers. It sends its own
 * messages and calls on these connections, and gets replies on the same one. Any shard of the peer
 * can accept it.
 *
 * ```text
 * send ─► lane control ─┐  one write at a time, with everything   ┌─► onMessage
 * send ─► lane bulk ────┴► from one turn: first control, then ──► ┤   one copy, in memory of its own
 * call ─► lane bulk        bulk                                   └─► onCall ─► respond ─► …
 * ```
 *
 * Control messages can't overtake bulk data that the system already has. So each end reports what
 * it has read, and the amount of unread bulk data is limited: it should not add more than 25 ms to
 * the delay of the link (`frame_sender.ts`). Bulk messages above 256 KiB are sent in pieces, and others
 * get their turn in between.
 *
 * Messages are never duplicated. Those of the same kind in the same lane stay in order, unless they
 * have another `flow`, or the kind is `unordered`. If the connection breaks, those that wait or are
 * on their way are lost. `send` returns false for messages that are dropped at once, because there
 * is no connection or too much waits already.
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
export { ANY_NODE, GUEST, MOVES_TO } from "./compatibility.ts";
export type { PeerProblem } from "./context.ts";
export { FITNESS, type Fitness, IMPAIRED, impairmentsOf, rankOf } from "./fitness.ts";
export { matchSecrets, proveSecrets, secretMatchesIn } from "./secrets.ts";
export { causeOf, copyProblem, isOtherVersion, PeerPlane } from "./plane.ts";
