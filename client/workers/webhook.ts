import { fromBase64, toBytes } from "../encoding/content.ts";
import { UrsulaError } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { Claim } from "./claim.ts";
import { lossSince } from "./losses.ts";
import { type Wake, wakeOf } from "./wake.ts";

const ROOT = "/v1/stream/__ds/";
const SIGNATURE = /^t=(\d+),kid=([^,]+),ed25519=([\w-]{86})$/;
/** Maximum age of a request. Older ones may be repeated by somebody who has recorded them. */
const AGE_SECONDS_MAX = 300;

/** The public keys of a server, and when they were loaded. */
export interface KnownKeys {
  all?: readonly (JsonWebKey & { readonly kid: string })[];
  loadedMs?: number;
}

/**
 * Checks a webhook and returns its events.
 *
 * @param reportedLosses by subscription, how many lost events the program has heard of
 * @throws {UrsulaError} `invalid_signature`
 */
export async function readWebhook(
  connection: Connection,
  keys: KnownKeys,
  reportedLosses: Map<string, number>,
  request: Request,
): Promise<Wake> {
  const body = await request.text();
  const header = request.headers.get("webhook-signature") ?? "";
  if (!await isSigned(connection, keys, header, body)) {
    throw new UrsulaError("invalid_signature", "the server didn't sign this");
  }
  const { callback_url, callback_token, ...claim } = JSON.parse(body);
  if (!callback_url.includes(ROOT)) {
    throw new TypeError("this subscription belongs to a bucket: create it with subscription()");
  }
  const path = callback_url.slice(callback_url.indexOf(ROOT));
  const loss = lossSince(reportedLosses.get(path), claim);
  if (claim.messages_lost) reportedLosses.set(path, claim.messages_lost);
  const held = {
    connection,
    path,
    takesTurns: true,
    claim: { ...claim as Claim, token: callback_token },
  };
  return wakeOf(held, loss);
}

async function isSigned(
  connection: Connection,
  keys: KnownKeys,
  header: string,
  body: string,
): Promise<boolean> {
  const [, seconds, kid = "", ed25519 = ""] = SIGNATURE.exec(header) ?? [];
  const isRecent = Math.abs(Date.now() / 1000 - Number(seconds)) < AGE_SECONDS_MAX;
  const jwk = isRecent && await findKey(connection, keys, kid);
  if (!jwk) return false;
  const key = await crypto.subtle.importKey("jwk", jwk, "Ed25519", false, ["verify"]);
  const signature = fromBase64(ed25519.replaceAll("-", "+").replaceAll("_", "/"));
  return await crypto.subtle.verify("Ed25519", key, signature, toBytes(`${seconds}.${body}`));
}

async function findKey(
  connection: Connection,
  keys: KnownKeys,
  kid: string,
): Promise<JsonWebKey | undefined> {
  const find = () => keys.all?.find((key) => key.kid === kid);
  // Known keys are loaded again, too, so that one that was replaced stops working.
  if (!find() || Math.abs(Date.now() - (keys.loadedMs ?? 0)) > AGE_SECONDS_MAX * 1000) {
    keys.all =
      (await connection.json<{ keys: KnownKeys["all"] }>(`${ROOT}jwks.json`, {}, "keys")).keys;
    keys.loadedMs = Date.now();
  }
  return find();
}
