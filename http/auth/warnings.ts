/**
 * Finds settings in the auth file that are valid, but probably mistakes.
 *
 * @module
 */

import { urlPatternWarning } from "../../io/egress/mod.ts";
import type { AuthFile, EntryPermissions, IssuerEntry } from "./auth_file.ts";

/** Returns a line for each suspicious setting. No line quotes a field's value. */
export function authFileWarnings({ tokens, issuers }: AuthFile): string[] {
  return [
    ...tokens.flatMap((token, at) => [...entryWarnings(`tokens[${at}]`, token)]),
    ...issuers.flatMap((issuer, at) => [
      ...entryWarnings(`issuers[${at}]`, issuer),
      ...issuerWarnings(`issuers[${at}]`, issuer),
    ]),
  ];
}

function* entryWarnings(where: string, { buckets, upstreams }: EntryPermissions): Iterable<string> {
  for (const [at, pattern] of upstreams?.texts.entries() ?? []) {
    const doubt = urlPatternWarning(pattern);
    if (doubt !== undefined) yield `${where}.upstreams[${at}] ${doubt}`;
  }
  const at = buckets.findIndex((pattern) => /^\s|\/|\s$/.test(pattern));
  if (at >= 0) yield `${where}.buckets[${at}] matches no bucket: leave out slashes and white space`;
}

function* issuerWarnings(where: string, issuer: IssuerEntry): Iterable<string> {
  const { toleranceMs } = issuer;
  if (toleranceMs > 0 && toleranceMs < 1000) {
    yield `${where}.clock_tolerance means ${toleranceMs}ms; add the unit, such as ${toleranceMs}s`;
  }
  if (letsUsersMix(issuer)) {
    yield `${where} lets all its users reach each other's streams: give each a folder with ` +
      '"streams": {"users/{sub}/*/**": ["read", "append", "create"]}, or set streams_claim';
  }
}

/** Whether nothing in an issuer's entry keeps its users' streams apart. */
function letsUsersMix(issuer: IssuerEntry): boolean {
  const { scopes, buckets, streams, streamsClaim, bucketsClaim } = issuer;
  const reachesStreams = buckets.length > 0 && (scopes.has("read") || scopes.has("write"));
  return reachesStreams && streamsClaim === undefined && bucketsClaim === undefined &&
    streams?.separatesUsers !== true;
}
