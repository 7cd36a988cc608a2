/**
 * Finds the streams that a request names outside its path, for the request log.
 *
 * @module
 */

import { unescape as decoded } from "node:querystring";
import type { LogFields } from "../node/log.ts";
import {
  EMPTY_QUERY,
  isObject,
  parseQuery,
  STREAM_FORKED_FROM,
  STREAM_INPUT,
  STREAM_KEY_BYTES_MAX,
} from "../protocol/mod.ts";
import { PARAMETERS_MAX } from "./live/multiplex/request.ts";
import type { HttpRequest } from "./request.ts";

/** The form of a multiplexed read, or the JSON of a request about a subscription. */
export type NamingBody = string | Readonly<Record<string, unknown>>;

/** The most characters of names in a line. Any valid name of a stream fits, even percent-encoded. */
export const NAMES_LENGTH_MAX: number = 3 * STREAM_KEY_BYTES_MAX;

const LIVE_PATH = "/__ursula/live";
/** Stands for a secret. */
const REDACTED = "REDACTED";
/** The value of a secret parameter and all that follows, as in a signed URL that is sent as a name. */
const SECRET_PARAMETER = /((?:[?&#;]|%3F|%26)\w*(?:token|secret|signature)(?:=|%3D)).*/is;
const JWT = /(?<![\w-])eyJ[\w-]+\.[\w-]+\.[\w-]*/g;
/** Captures a bearer token. Shorter ones can be ordinary words in a name. */
const LONG_TOKEN = /^Bearer +(\S{16,})/i;

/** What a request has sent for each field of the log. Only strings count. */
type Asked = Readonly<Record<string, readonly unknown[]>>;

/**
 * Returns log fields with comma-separated names, which are percent-encoded like a path. `names_cut`
 * counts those that didn't fit. The request needn't be valid.
 */
export function namesIn(request: HttpRequest, path: string, body?: NamingBody): LogFields {
  const asked = askedBy(request, path, body);
  const fields: Record<string, string | number> = {};
  let room = NAMES_LENGTH_MAX, cut = 0;
  let token: string | undefined;
  for (const field in asked) {
    const shown: string[] = [];
    for (const name of new Set(asked[field])) {
      if (typeof name !== "string" || name === "") continue;
      token ??= LONG_TOKEN.exec(request.headers.get("authorization") ?? "")?.[1] ?? "";
      const text = name.length > room ? name : loggable(name, token);
      if (text.length > room) {
        cut++;
      } else {
        shown.push(text);
        room -= text.length + 1;
      }
    }
    if (shown.length > 0) fields[field] = shown.join(",");
  }
  if (cut > 0) fields["names_cut"] = cut;
  return fields;
}

/** Removes tokens and signatures that a client has put into a name or path by mistake. */
export function withoutSecrets(text: string): string {
  return text.replace(SECRET_PARAMETER, `$1${REDACTED}`).replace(JWT, REDACTED);
}

/** @param token the request's own; empty if unknown */
function loggable(name: string, token: string): string {
  const text = withoutSecrets(token === "" ? name : name.replaceAll(token, REDACTED));
  return encodeURIComponent(text.toWellFormed()).replaceAll("%2F", "/");
}

function askedBy({ method, url, headers }: HttpRequest, path: string, body?: NamingBody): Asked {
  if (body !== undefined) return typeof body === "string" ? inForm(body) : inSubscription(body);
  const mark = url.indexOf("?");
  const search = mark < 0 ? "" : url.slice(mark);
  // A `POST` ignores the names in its URL.
  if (path === LIVE_PATH) return method === "POST" ? {} : inForm(search);
  const query = parseQuery(search);
  const { prefix, folder, input } = typeof query === "string" ? EMPTY_QUERY : query;
  const source = method === "PUT" ? headers.get(STREAM_FORKED_FROM) : null;
  const written = method === "POST" ? headers.get(STREAM_INPUT)?.split(" ")[0] : undefined;
  return {
    forked_from: [source && decoded(source)],
    input: [decoded(written ?? input ?? "")],
    prefix: [prefix],
    folder: [folder],
  };
}

/** Patterns come first, so that a long list of streams can't push them out of the line. */
function inForm(text: string): Asked {
  // A request with more parameters is refused, and parsing them all would block the thread.
  const form = new URLSearchParams(text.split("&", PARAMETERS_MAX).join("&"));
  return { patterns: form.getAll("pattern"), streams: form.getAll("stream") };
}

function inSubscription(values: Exclude<NamingBody, string>): Asked {
  const { pattern, wake_stream, dead_letter_stream, streams, acks } = values;
  const listOf = (value: unknown): unknown[] => Array.isArray(value) ? value : [];
  return {
    patterns: [pattern],
    wake_stream: [wake_stream],
    dead_letter_stream: [dead_letter_stream],
    streams: listOf(streams).concat(listOf(acks).filter(isObject).map((ack) => ack["stream"])),
  };
}
