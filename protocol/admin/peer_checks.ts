/**
 * What a node finds out when it tries its secrets and its certificate with the other nodes.
 *
 * @module
 */

/**
 * What a secret of one node is to another one: the `secret` that it uses, the `other_secret` that it
 * also accepts (the next or the previous one), or `none` of them.
 */
export type SecretMatch = "secret" | "other_secret" | "none";

/** The result for one other node. */
export interface PeerCheck {
  readonly node_id: number;
  /** Why the check failed; null if it didn't. Continues a sentence that begins with the node. */
  readonly problem: string | null;
}

/** How the secrets of the responding node compare with those of one other node. */
export interface SecretComparison extends PeerCheck {
  /** What the responding node's secret is to it; null if they couldn't be compared. */
  readonly secret: SecretMatch | null;
  /** The same for its next or previous secret; also null if it has neither. */
  readonly other_secret: SecretMatch | null;
}

/** How the secrets of a node compare with those of all others. */
export interface SecretCheck {
  readonly nodes: readonly SecretComparison[];
}

/** Whether a node can open a new connection with TLS to each other node. */
export interface TlsCheck {
  readonly nodes: readonly PeerCheck[];
}
