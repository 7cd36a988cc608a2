/**
 * Why `fetch` got no response, in words that say what to do. On Node, its error has a code. On Deno,
 * it only has a text, which for TLS comes from rustls:
 * https://docs.rs/rustls/latest/rustls/enum.CertificateError.html
 *
 * @module
 */

import { deepestCauseOf, wasNotSent } from "../client/runtime.ts";
import { messageOf } from "./errors.ts";

/** What is known about a request that got no response. */
export interface FetchFailure {
  /** Such as `connection refused`. */
  readonly reason: string;
  /** Whether the server's certificate could not be verified. */
  readonly isUntrusted: boolean;
  /** Whether there was no connection, so that nothing was sent. */
  readonly isUnsent: boolean;
  /** Whether the request timed out. */
  readonly isLate?: boolean;
}

type Explanation = Pick<FetchFailure, "reason" | "isUntrusted">;

/** The fields of a Node.js error that this module uses. */
interface NodejsError {
  readonly code?: unknown;
  /** One error for each address of the host. */
  readonly errors?: readonly unknown[];
  readonly cert?: { readonly subjectaltname?: string };
}

const EXPIRED = "its certificate expired";
const TOO_EARLY = "its certificate is not valid yet";
const OTHER_NAME = "its certificate is not valid for this host name";
const NO_TLS = "this port does not use TLS; try http://";
const unknownAuthority = (variable: string) =>
  "its certificate is signed by an unknown authority; " +
  `set ${variable} to the file of the authority's certificate`;

/** What Node's own `fetch` and Deno's say if a proxy refuses CONNECT. */
const TUNNEL_REFUSED = /^Proxy response \((\d+)\) .*Tunneling|unsuccessful tunnel$/;
const REJECTED = "invalid peer certificate: ";
/**
 * Extracts the Unix time at which a certificate's validity begins or ends from an error such as
 * `… but certificate is not valid after 1797714307 (3600 seconds ago)`.
 */
const LIMIT = /not valid (?:after|before) (\d+)/;

/**
 * Matches the Node.js error codes for certificate problems:
 * https://nodejs.org/api/tls.html#x509-certificate-error-codes
 */
const OF_CERTIFICATES = /CERT|^UNABLE_TO_|^INVALID_(?:CA|PURPOSE)$/;
const OF_AUTHORITIES = /SELF_SIGNED|^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)/;
const REASONS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: EXPIRED,
  CERT_NOT_YET_VALID: TOO_EARLY,
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ECONNREFUSED: "connection refused",
  ENOTFOUND: "the host name has no address",
  // On Node.js, a plain HTTP request to a TLS port looks like any other closed connection, so the
  // message mentions that possibility.
  UND_ERR_SOCKET: "connection closed; if this port uses TLS, its URL needs https://",
};

/** Explains an error of `fetch`, or of reading its body. */
export function failureOf(error: unknown): FetchFailure {
  return { ...explain(error), isUnsent: wasNotSent(error) };
}

function explain(error: unknown): Explanation {
  const deepest = deepestCauseOf(error);
  const { errors, cause: inner }: NodejsError & ErrorOptions = Object(deepest);
  const cause = (errors ?? (inner as NodejsError | undefined)?.errors)?.[0] ?? deepest;
  const text = messageOf(cause);
  const [refused, status] = TUNNEL_REFUSED.exec(text) ?? [];
  if (refused !== undefined) {
    const reason = `the proxy refused the tunnel${status ? ` with status ${status}` : ""}`;
    return { reason, isUntrusted: false };
  }
  const fields: NodejsError = cause instanceof Error ? cause as NodejsError : {};
  if (typeof fields.code === "string") return failureByCode(fields.code, fields, text);
  const problem = certificateProblem(text);
  return {
    reason: problem ?? schemeProblem(text) ?? lastPartOf(text),
    isUntrusted: problem !== undefined,
  };
}

function failureByCode(code: string, { cert }: NodejsError, text: string): Explanation {
  const isUntrusted = OF_CERTIFICATES.test(code);
  let reason = isUntrusted ? `its certificate can't be verified (${text})` : lastPartOf(text);
  if (OF_AUTHORITIES.test(code)) reason = unknownAuthority("NODE_EXTRA_CA_CERTS");
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    const names = cert?.subjectaltname?.split(", ") ?? [];
    reason = otherName(names.map((name) => name.slice(name.indexOf(":") + 1)));
  }
  if (code.startsWith("ERR_PROXY_")) reason = text;
  return { reason: REASONS[code] ?? reason, isUntrusted };
}

/** Why Deno doesn't trust a certificate; undefined if the request failed for other reasons. */
export function certificateProblem(text: string): string | undefined {
  const start = text.indexOf(REJECTED);
  if (start < 0) return undefined;
  const detail = text.slice(start + REJECTED.length);
  const limit = LIMIT.exec(detail)?.[1];
  const when = limit === undefined ? undefined : utc(Number(limit) * 1_000);
  if (/expired/i.test(detail)) return when ? `${EXPIRED} on ${when}` : EXPIRED;
  if (/not ?valid ?yet/i.test(detail)) return when ? `${TOO_EARLY}, only from ${when}` : TOO_EARLY;
  if (/not ?valid ?for ?name/i.test(detail)) {
    return otherName(Array.from(detail.matchAll(/\w+\("?([^")]+)"?\)/g), ([, name = ""]) => name));
  }
  if (/UnknownIssuer/.test(detail)) return unknownAuthority("DENO_CERT");
  if (/CaUsedAsEndEntity/.test(detail)) {
    return "its certificate is one of an authority (CA:TRUE), which nodes can't use";
  }
  return `its certificate can't be verified (${detail})`;
}

/** Explains a Deno error caused by only one side using TLS. Returns undefined for other errors. */
export function schemeProblem(text: string): string | undefined {
  if (text.endsWith(" of type InvalidContentType")) return NO_TLS;
  if (text.includes("invalid HTTP version parsed")) return "this port may use TLS; try https://";
}

function otherName(names: readonly string[]): string {
  return names.length === 0 ? OTHER_NAME : `${OTHER_NAME}, only for ${names.join(" and ")}`;
}

function lastPartOf(text: string): string {
  const last = text.split(": ").at(-1) ?? "";
  return last.charAt(0).toLowerCase() + last.slice(1);
}

/** Formats a time like `2026-12-19 21:05 UTC`. */
function utc(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
