/**
 * The limits of a token: `limits` in the auth file, and the claim `ursula_limits`.
 *
 * @module
 */

import { LIMIT_KINDS } from "../../node/config/limit_options.ts";
import type { Rate } from "../../node/config/mod.ts";
import { FieldReader } from "./field_reader.ts";

/** What a sender can use in the whole cluster. What is missing has no limit. */
export interface Limits {
  /** Live reads and running answers of the proxy, at a time. */
  readonly connections?: number | undefined;
  readonly requests?: Rate | undefined;
  /** Bodies of requests and responses together. */
  readonly bytes?: Rate | undefined;
  /** Size of a bucket, or of the sender's own part of it, up to which the sender can write there. */
  readonly bucketBytes?: number | undefined;
  /** Subscriptions that the sender has created, and that still exist. */
  readonly subscriptions?: number | undefined;
}

/** The limits of a token. What is missing comes from the server's options. */
export interface TokenLimits extends Limits {
  /** Whether each address that uses the token is a sender of its own. */
  readonly isPerAddress?: boolean | undefined;
}

/** Lifts the limit that an option sets. */
const NONE = "none";
const ANY_RATE: Rate = { amount: Infinity, periodMs: 1_000 };

/** @throws AuthFileError that names the field */
export function readLimits(where: string, value: unknown): TokenLimits {
  const fields = new FieldReader(where, value, [...Object.keys(LIMIT_KINDS), "per_address"]);
  const read = <T>(
    name: string,
    kind: { readonly expected: string; read(raw: unknown): T | undefined },
    none: T,
  ) =>
    fields.optional(name, `${kind.expected}; or "${NONE}"`, (raw) => {
      return raw === NONE ? none : kind.read(raw);
    });
  return {
    connections: read("connections", LIMIT_KINDS.connections, Infinity),
    requests: read("requests", LIMIT_KINDS.requests, ANY_RATE),
    bytes: read("bytes", LIMIT_KINDS.bytes, ANY_RATE),
    bucketBytes: read("bucket_bytes", LIMIT_KINDS.bucket_bytes, Infinity),
    subscriptions: read("subscriptions", LIMIT_KINDS.subscriptions, Infinity),
    isPerAddress: fields.flag("per_address"),
  };
}

/** The limits of a claim, which never allow more than those of its issuer. */
export function within(claimed: TokenLimits, most: TokenLimits = {}): TokenLimits {
  const lower = <T>(one: T | undefined, other: T | undefined, sizeOf: (limit: T) => number) =>
    one === undefined || (other !== undefined && sizeOf(other) < sizeOf(one)) ? other : one;
  const perMs = ({ amount, periodMs }: Rate) => amount / periodMs;
  return {
    connections: lower(claimed.connections, most.connections, Number),
    requests: lower(claimed.requests, most.requests, perMs),
    bytes: lower(claimed.bytes, most.bytes, perMs),
    bucketBytes: lower(claimed.bucketBytes, most.bucketBytes, Number),
    subscriptions: lower(claimed.subscriptions, most.subscriptions, Number),
    isPerAddress: most.isPerAddress,
  };
}

/** The limits that any request of a token can reach: its own, or else those of the options. */
export function effectiveLimits(own: Limits = {}, options: Limits = {}): Limits {
  const { connections, requests, bytes, bucketBytes } = options;
  const limit = <T extends number | Rate>(value: T | undefined) =>
    value === Infinity || value === ANY_RATE ? undefined : value;
  return {
    connections: limit(own.connections ?? connections),
    requests: limit(own.requests ?? requests),
    bytes: limit(own.bytes ?? bytes),
    bucketBytes: limit(own.bucketBytes ?? bucketBytes),
  };
}
