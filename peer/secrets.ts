/**
 * Compares the secrets of two connected nodes. As in the handshake, the one that asks proves what it
 * knows, and the other one only says what matches. So nobody can ask for a proof, and then try weak
 * secrets on it.
 *
 * @module
 */

import { createHmac } from "node:crypto";
import type { Random } from "../io/mod.ts";
import type { SecretMatch } from "../protocol/mod.ts";
import { sameProof } from "./handshake.ts";
import type { PeerPlaneOptions } from "./types.ts";

type Secrets = Pick<PeerPlaneOptions, "secret" | "otherSecret">;

const NONCE_BYTES = 16;
const PROOF_BYTES = 32;
/** By their bytes in a reply. */
const MATCHES: readonly SecretMatch[] = ["none", "secret", "other_secret"];

/** The parts of a call: random bytes, and a proof for each secret that the node has. */
export function proveSecrets(secrets: Secrets, random: Random): Uint8Array[] {
  const nonce = random.bytes(NONCE_BYTES);
  return [nonce, ...proofsOf(secrets, nonce)];
}

/** The reply to a call: for each of its proofs, a byte that says which own secret it is for. */
export function matchSecrets(secrets: Secrets, call: Uint8Array): Uint8Array {
  const own = proofsOf(secrets, call.subarray(0, NONCE_BYTES));
  return Uint8Array.from([NONCE_BYTES, NONCE_BYTES + PROOF_BYTES], (at) => {
    const proof = call.subarray(at, at + PROOF_BYTES);
    return 1 + own.findIndex((one) => sameProof(one, proof));
  });
}

/** Reads a reply: what the caller's secret is to the other node, and what its other secret is. */
export function secretMatchesIn(reply: Uint8Array): (SecretMatch | undefined)[] {
  return Array.from(reply, (byte) => MATCHES[byte]);
}

function proofsOf({ secret, otherSecret }: Secrets, nonce: Uint8Array): Uint8Array[] {
  // The word keeps these proofs apart from those of handshakes.
  return [secret, otherSecret].filter((key) => key !== undefined)
    .map((key) => createHmac("sha256", key).update("compared").update(nonce).digest());
}
