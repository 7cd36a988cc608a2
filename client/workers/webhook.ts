import { fromBase64Url, toBytes } from "../encoding/content.ts";
import { CONTROL_ROOT } from "../encoding/path.ts";
import { UrsulaError } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { Claim } from "./claim.ts";
import { lossSince } from "./losses.ts";
import { type Wake, wakeOf } from "./wake.ts";

/** The end of a callback's path, with the encoded id. The subscription of a bucket has another root. */
const CALLBACK = /\/v1\/stream\/__ds\/subscriptions\/([^/]+)\/callback$/;
const SIGNATURE_HEADER = "webhook-signature";
const SIGNATURE = /^t=(\d+),kid=([^,]+),ed25519=([\w-]{86})$/;
/** Maximum age of a request. Older ones may be repeated by somebody who has recorded them. */
const AGE_SECONDS_MAX = 300;

/** Options of `Ursula.webhook()`. */
export interface WebhookOptions {
  /**
   * The id of the subscription that this worker serves, a list of ids, or a function that returns
   * whether it accepts an id. The server signs the webhooks of all subscriptions, and anyone who may
   * create one can point it at your URL.
   */
  readonly subscription: string | readonly string[] | ((id: string) => boolean | Promise<boolean>);
}

/** The headers of a webhook: a `Headers` object, or a plain one as in Node. */
export type WebhookHeaders =
  | Pick<Headers, "get">
  | Readonly<Record<string, string | readonly string[] | undefined>>;

/** The arguments of `Ursula.webhook()`. */
export type WebhookArguments =
  | [request: Request, options: WebhookOptions]
  | [body: RawBody, headers: WebhookHeaders, options: WebhookOptions];

type RawBody = string | Uint8Array | ArrayBuffer;

/** The public keys of a server, and when they were loaded. */
export interface KnownKeys {
  all?: readonly (JsonWebKey & { readonly kid: string })[];
  loadedMs?: number;
}

/**
 * Checks a webhook and returns its events.
 *
 * @param reportedLosses by subscription, how many lost events the program has heard of
 * @throws {UrsulaError} `invalid_signature` or `wrong_subscription`
 */
export async function readWebhook(
  connection: Connection,
  keys: KnownKeys,
  reportedLosses: Map<string, number>,
  args: WebhookArguments,
): Promise<Wake> {
  const [raw, headers, options] = hasRequest(args)
    ? [await args[0].text(), args[0].headers, args[1]]
    : args;
  const body = textOf(raw), signature = signatureIn(headers), accepts = acceptorOf(options);
  if (!await isSigned(connection, keys, signature, body)) {
    throw new UrsulaError("invalid_signature", "invalid webhook signature");
  }
  const { callback_url, callback_token, ...claim } = JSON.parse(body);
  // The creator of a subscription chooses the host, so only the path counts.
  const [path, encodedId] = CALLBACK.exec(new URL(callback_url).pathname) ?? [];
  if (!path || !encodedId) {
    const message =
      "this webhook's subscription belongs to a bucket: create it with subscription()";
    throw new UrsulaError("wrong_subscription", message);
  }
  const id = decodeURIComponent(encodedId);
  if (!await accepts(id)) {
    const message = `this webhook belongs to another subscription, ${JSON.stringify(id)}`;
    throw new UrsulaError("wrong_subscription", message);
  }
  const loss = lossSince(reportedLosses.get(path), claim);
  if (claim.messages_lost) reportedLosses.set(path, claim.messages_lost);
  const held = {
    connection: connection.forWrites(),
    subscription: id,
    path,
    takesTurns: true,
    claim: { ...claim as Claim, token: callback_token },
  };
  return wakeOf(held, loss);
}

function acceptorOf(
  options: WebhookOptions | undefined,
): (id: string) => boolean | Promise<boolean> {
  const given = options?.subscription;
  if (typeof given === "function") return given;
  if (Array.isArray(given)) return (id) => given.includes(id);
  if (typeof given === "string" && given !== "") return (id) => id === given;
  throw new TypeError(
    "webhook() needs the option subscription: an id, a list of ids, or a function that accepts an id",
  );
}

/** Frameworks have request classes of their own, so `instanceof` can't tell. */
function hasRequest(args: WebhookArguments): args is Extract<WebhookArguments, { 0: Request }> {
  return typeof (args[0] as Partial<Request> | undefined)?.text === "function";
}

function textOf(body: RawBody): string {
  if (typeof body === "string") return body;
  if (ArrayBuffer.isView(body) || body instanceof ArrayBuffer) {
    return new TextDecoder().decode(body);
  }
  throw new TypeError(
    "webhook() needs a Request, or the raw body as text or bytes, not parsed JSON",
  );
}

function signatureIn(headers: WebhookHeaders | undefined): string {
  if (!headers) throw new TypeError("webhook() needs the request's headers beside its body");
  if (typeof headers.get === "function") return headers.get(SIGNATURE_HEADER) ?? "";
  const found = Object.entries(headers).find(([name]) => name.toLowerCase() === SIGNATURE_HEADER);
  return String(found?.[1] ?? "");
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
  const signature = fromBase64Url(ed25519);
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
      (await connection.json<{ keys: KnownKeys["all"] }>(`${CONTROL_ROOT}/jwks.json`, {}, "keys"))
        .keys;
    keys.loadedMs = Date.now();
  }
  return find();
}
