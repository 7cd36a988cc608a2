/**
 * Parses the auth file (`--auth-file`), which `docs/security.md` explains.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { UrlPatterns, urlPatterns } from "../../io/egress/mod.ts";
import { duration } from "../../node/config/kinds.ts";
import { DuplicateKey, parseJsonc, parseTimestamp, withZuluZone } from "../../protocol/mod.ts";
import { readRequiredClaims, type RequiredClaims, requiresAny } from "./claims.ts";
import { AuthFileError, FieldReader } from "./field_reader.ts";
import { readLimits, type TokenLimits } from "./limits.ts";
import { type AuthEntry, type Scope, SCOPES } from "./permissions.ts";
import { withReservedNames } from "./reserved_names.ts";
import { refuseSharedFolders } from "./shared_folders.ts";
import { PERMISSIONS, StreamPermissions } from "./stream_permissions.ts";
import { StreamTemplates } from "./stream_templates.ts";

const NAME_LENGTH_MAX = 128;
const BUCKET_LENGTH_MAX = 1024;
const URL_LENGTH_MAX = 2048;
/**
 * A token's id is this many leading hex digits of its hash. The id distinguishes tokens
 * that have the same name.
 */
const HASH_DIGITS = 8;

/** Accepted algorithms for JWTs. Symmetric (shared-secret) algorithms are not allowed. */
const ALGORITHMS = [
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
  "Ed25519",
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
];
const DEFAULT_ALGORITHMS = ["ES256", "EdDSA", "Ed25519", "RS256"];
const DEFAULT_TOLERANCE_MS = 30_000;
const tolerance = duration(0, 600_000);

/** The permissions and limits of a token or issuer. */
export interface EntryPermissions {
  readonly source: AuthEntry;
  readonly name: string;
  readonly scopes: ReadonlySet<Scope>;
  /** Patterns of the allowed bucket names. */
  readonly buckets: readonly string[];
  /** URL patterns that the proxy may request; undefined allows no URL. */
  readonly upstreams?: UrlPatterns | undefined;
  /** Rate limits and quotas. An issuer's limits apply to each of its users separately. */
  readonly limits?: TokenLimits | undefined;
  /** If false, a token may only fork a stream that it is also allowed to delete. */
  readonly readOnlyForks?: boolean | undefined;
}

/** A static token in the auth file. The file only stores the token's hash. */
export interface TokenEntry extends EntryPermissions {
  /** Per-stream permissions, which restrict the token further. */
  readonly streams: StreamPermissions | undefined;
  /** The token's hash, 32 bytes. */
  readonly sha256: Uint8Array;
  readonly expiresAtMs: number | undefined;
}

/** The location of an issuer's public keys (JWKS). */
export type KeyLocation = { readonly file: string } | { readonly url: string };

/** An issuer of JWTs, with the upper bound on its tokens' permissions. */
export interface IssuerEntry extends EntryPermissions {
  readonly issuer: string;
  /** Accepted values of the `aud` claim; empty if any audience is accepted. */
  readonly audience: readonly string[];
  /** Other claims that a token needs, with their accepted values. */
  readonly claims: RequiredClaims;
  readonly algorithms: readonly string[];
  readonly keys: KeyLocation;
  /** The allowed clock skew between the issuer and this node. */
  readonly toleranceMs: number;
  /** The claim that lists a token's scopes; undefined if all tokens get the issuer's scopes. */
  readonly scopesClaim: string | undefined;
  /** For each of Ursula's scopes, the values in a token's scopes claim that grant it. */
  readonly scopeNames: Readonly<Record<Scope, readonly string[]>>;
  /** The claim that lists a token's buckets; undefined if all tokens get the issuer's buckets. */
  readonly bucketsClaim: string | undefined;
  /** Per-stream permissions that depend on each token's claims; undefined if unrestricted. */
  readonly streams: StreamTemplates | undefined;
  /**
   * The claim with per-stream permissions. If set, a token without it can access no stream. If
   * undefined, the optional claim `ursula_streams` is used.
   */
  readonly streamsClaim: string | undefined;
}

/** The parsed auth file. */
export interface AuthFile {
  readonly tokens: readonly TokenEntry[];
  readonly issuers: readonly IssuerEntry[];
}

/**
 * Parses and validates the auth file.
 *
 * @throws AuthFileError that names the line or field, but no values, because they may be secret
 */
export function parseAuthFile(text: string): AuthFile {
  const top = new FieldReader("", parseText(text), ["tokens", "issuers"]);
  const tokens = top.objects("tokens", readToken);
  const issuers = top.objects("issuers", readIssuer);
  refuseSame("tokens", "sha256", tokens.map(({ sha256 }) => Buffer.from(sha256).toString("hex")));
  refuseSame("issuers", "issuer", issuers.map(({ issuer }) => issuer));
  refuseSharedFolders(issuers);
  return { tokens, issuers: withReservedNames(issuers) };
}

function refuseSame(list: string, field: string, values: readonly string[]): void {
  const places = new Map<string, number>();
  for (const [at, value] of values.entries()) {
    const before = places.get(value);
    if (before !== undefined) {
      throw new AuthFileError(`${list}[${at}].${field}: same value as in ${list}[${before}]`);
    }
    places.set(value, at);
  }
}

/** Parses JSON with comments. Errors contain only the position, because the text may be secret. */
export function parseText(text: string): unknown {
  try {
    return parseJsonc(text);
  } catch (error) {
    if (error instanceof DuplicateKey) throw new AuthFileError(error.message);
    const said = error instanceof Error ? error.message : "";
    const place = /line \d+ column \d+/.exec(said)?.[0];
    throw new AuthFileError(`not valid JSON${place === undefined ? "" : `, at ${place}`}`);
  }
}

function readToken(where: string, value: unknown): TokenEntry {
  const fields = new FieldReader(where, value, [
    "name",
    "sha256",
    "scopes",
    "buckets",
    "streams",
    "upstreams",
    "limits",
    "read_only_forks",
    "expires_at",
  ]);
  const sha256 = fields.needed(
    "sha256",
    "the SHA-256 of the token as 64 hexadecimal digits (printf %s TOKEN | sha256sum)",
    (raw) => typeof raw === "string" && /^[0-9a-fA-F]{64}$/.test(raw) ? raw : undefined,
  );
  const expiresAtMs = fields.optional(
    "expires_at",
    "an RFC 3339 time such as 2030-01-31T12:00:00Z, with seconds and a zone",
    readTime,
  );
  const bytes = Uint8Array.from({ length: 32 }, (_, at) => parseInt(sha256.substr(2 * at, 2), 16));
  const streams = fields.optional(
    "streams",
    `permissions by pattern, such as {"chats/*": ["read"]}; they are ${PERMISSIONS.join(", ")}`,
    StreamPermissions.parse,
  );
  const permissions = readEntryPermissions(fields, streams !== undefined);
  const id = sha256.slice(0, HASH_DIGITS).toLowerCase();
  const source = sourceOf({ type: "token", name: permissions.name, id }, value);
  return { ...permissions, source, streams, sha256: bytes, expiresAtMs };
}

function readIssuer(where: string, value: unknown): IssuerEntry {
  const fields = new FieldReader(where, value, [
    "name",
    "issuer",
    "audience",
    "claims",
    "algorithms",
    "jwks_file",
    "jwks_url",
    "clock_tolerance",
    "scopes",
    "buckets",
    "streams",
    "upstreams",
    "limits",
    "read_only_forks",
    "scopes_claim",
    "scope_names",
    "buckets_claim",
    "streams_claim",
  ]);
  const anyText = textUpTo(URL_LENGTH_MAX);
  const claim = textUpTo(NAME_LENGTH_MAX);
  const algorithm = (raw: unknown) => ALGORITHMS.find((known) => known === raw);
  const algorithms = fields.optional(
    "algorithms",
    `a list with one or more of ${ALGORITHMS.join(", ")}`,
    nonEmpty(listOf(algorithm)),
  );
  const textOrList = (raw: unknown) =>
    typeof raw === "string" ? listed(anyText(raw)) : nonEmpty(listOf(anyText))(raw);
  const claims = fields.optional(
    "claims",
    'claims and their accepted values, such as {"client_id": "my-app", "email_verified": true}',
    readRequiredClaims,
  );
  const scopesClaim = fields.optional("scopes_claim", "the name of a claim", claim);
  const named = fields.object("scope_names", (at, names) => new FieldReader(at, names, SCOPES));
  if (named !== undefined && scopesClaim === undefined) {
    throw fields.wrong("scopes_claim", 'the claim with the scope_names, such as "scope"');
  }
  const namesOf = (scope: Scope) =>
    named?.optional(scope, "its name in the tokens, or a list of names", textOrList) ?? [scope];
  const issuer = fields.needed("issuer", "the iss claim of the tokens", anyText);
  const streams = fields.object("streams", StreamTemplates.read);
  requireUserLimits(fields);
  const permissions = readEntryPermissions(fields, streams !== undefined);
  return {
    ...permissions,
    // An issuer's tokens are mostly those of users, who must not block each other's streams.
    readOnlyForks: permissions.readOnlyForks ?? false,
    streams,
    source: sourceOf({ type: "issuer", name: permissions.name, id: issuer }, value),
    claims: claims ?? new Map(),
    issuer,
    audience: fields.needed(
      "audience",
      "the aud claim of the tokens, or a list of accepted values; without it, claims are needed",
      textOrList,
      requiresAny(claims) ? [] : undefined,
    ),
    algorithms: algorithms ?? DEFAULT_ALGORITHMS,
    keys: readKeyPlace(fields),
    toleranceMs:
      fields.optional("clock_tolerance", tolerance.expected, (raw) => tolerance.read(raw)) ??
        DEFAULT_TOLERANCE_MS,
    scopesClaim,
    scopeNames: { read: namesOf("read"), write: namesOf("write"), admin: namesOf("admin") },
    bucketsClaim: fields.optional("buckets_claim", "the name of a claim", claim),
    streamsClaim: fields.optional("streams_claim", "the name of a claim", claim),
  };
}

/**
 * Asks for `streams` before `scopes` and `buckets`, with which alone all users of a login could
 * reach each other's streams.
 */
function requireUserLimits(fields: FieldReader): void {
  const isLimited = ["streams", "streams_claim", "buckets_claim"].some((name) => fields.has(name));
  if (isLimited || (fields.has("scopes") && fields.has("buckets"))) return;
  throw fields.wrong(
    "streams",
    'a folder for each user, such as {"users/{sub}/*/**": ["read", "append", "create"]}; only an ' +
      "issuer for services, which may use each other's data, has scopes and buckets instead",
  );
}

function sourceOf(what: Pick<AuthEntry, "type" | "name" | "id">, entry: unknown): AuthEntry {
  return { ...what, text: JSON.stringify(entry), isRemoved: false, usedMs: 0 };
}

/**
 * Reads the permissions of a token or issuer.
 *
 * @param isLimited whether the entry has `streams`, which makes scopes and buckets optional
 */
function readEntryPermissions(
  fields: FieldReader,
  isLimited = false,
): Omit<EntryPermissions, "source"> {
  const scope = (raw: unknown) => SCOPES.find((known) => known === raw);
  const scopes = fields.needed<readonly Scope[]>(
    "scopes",
    `a list with one or more of ${SCOPES.join(", ")}`,
    nonEmpty(listOf(scope)),
    isLimited ? ["read", "write"] : undefined,
  );
  const upstreams = fields.optional(
    "upstreams",
    `a list of ${urlPatterns.expected}`,
    (raw) => Array.isArray(raw) ? urlPatterns.read(raw) : undefined,
  );
  return {
    upstreams: upstreams && new UrlPatterns(upstreams),
    limits: fields.object("limits", readLimits),
    readOnlyForks: fields.flag("read_only_forks"),
    name: fields.needed("name", "a name that is not empty", textUpTo(NAME_LENGTH_MAX)),
    scopes: new Set(scopes),
    buckets: fields.needed(
      "buckets",
      'a list of buckets, where * matches any text: ["*"] for all buckets, [] for none',
      listOf(textUpTo(BUCKET_LENGTH_MAX)),
      isLimited ? ["*"] : undefined,
    ),
  };
}

function readKeyPlace(fields: FieldReader): KeyLocation {
  const file = fields.optional("jwks_file", "the path of a file", textUpTo(URL_LENGTH_MAX));
  const url = fields.optional(
    "jwks_url",
    "an https:// URL, or an http:// URL of this machine (localhost)",
    (raw) => typeof raw === "string" && isKeyUrl(raw) ? raw : undefined,
  );
  if (file !== undefined && url === undefined) return { file };
  if (url !== undefined && file === undefined) return { url };
  throw fields.wrong("jwks_file", "either jwks_file or jwks_url");
}

/** Requires HTTPS except on loopback: an attacker who can alter the keys can forge tokens. */
function isKeyUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.username + url.password !== "" || text.length > URL_LENGTH_MAX) {
    return false;
  }
  if (url.protocol === "https:") return true;
  const isLoopback = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])$/.test(url.hostname);
  return url.protocol === "http:" && isLoopback;
}

function readTime(raw: unknown): number | undefined {
  if (typeof raw !== "string") return undefined;
  return parseTimestamp(withZuluZone(raw)) ?? readOverflowingTime(raw);
}

/** Existing files can have times that RFC 3339 doesn't allow, such as 24:00:00 or June 31. */
function readOverflowingTime(raw: string): number | undefined {
  if (!/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(raw)) return undefined;
  const ms = Date.parse(raw);
  return Number.isNaN(ms) ? undefined : ms;
}

function nonEmpty<T>(
  read: (raw: unknown) => T[] | undefined,
): (raw: unknown) => T[] | undefined {
  return (raw) => {
    const values = read(raw);
    return values === undefined || values.length === 0 ? undefined : values;
  };
}

function listed(text: string | undefined): string[] | undefined {
  return text === undefined ? undefined : [text];
}

/** Returns a parser for strings of 1 to `length` characters. */
function textUpTo(length: number): (raw: unknown) => string | undefined {
  return (raw) =>
    typeof raw === "string" && raw.length > 0 && raw.length <= length ? raw : undefined;
}

/** Returns a parser for arrays in which `read` accepts every item. */
function listOf<T>(
  read: (raw: unknown) => T | undefined,
): (raw: unknown) => T[] | undefined {
  return (raw) => {
    if (!Array.isArray(raw)) return undefined;
    const values: T[] = [];
    for (const item of raw) {
      const value = read(item);
      if (value === undefined) return undefined;
      values.push(value);
    }
    return values;
  };
}
