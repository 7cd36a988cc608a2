import { GENERAL_ERRORS } from "../../http/openapi/errors.ts";
import { type RefusalCode, REFUSALS } from "../../http/proxy/refusals.ts";
import { PROTOCOL_CODES } from "../../http/subscriptions/requests.ts";
import { ERROR_CODES, type ErrorCode, ERRORS } from "../../protocol/mod.ts";
import { ADVICE, PROXY_ADVICE } from "./error_advice.ts";
import { GENERATED } from "./generated_mark.ts";

/** Finds the part of a message that says what to do. */
const REMEDY =
  /(?:^|[:;] )(?=(?:add|append|cancel|check|continue|create|delete|drop|publish|repeat|reuse|run|see|send|start|try|use|wait) )/;

/** An error in the list. */
export interface ListedError {
  readonly code: string;
  readonly status: number;
  readonly cause: string;
  /** Undefined if neither its message nor `error_advice.ts` says what to do. */
  readonly remedy: string | undefined;
}

/** All codes, by the heading that they are listed under. */
export function listedErrors(): Record<string, ListedError[]> {
  const own = (code: ErrorCode) =>
    listed(code, ERRORS[code].status, ERRORS[code].message, ADVICE[code]);
  return {
    "Errors of any request": ERROR_CODES.filter((code) => GENERAL_ERRORS.has(code)).map(own),
    "Route-specific errors": ERROR_CODES.filter((code) => !GENERAL_ERRORS.has(code)).map(own),
    "Proxy errors": Object.entries(REFUSALS).map(([code, [status, message]]) =>
      listed(code, status, message, PROXY_ADVICE[code as RefusalCode])
    ),
  };
}

/** The text of `docs/errors.md`, before formatting. */
export function errorsPage(): string {
  return [
    "# Error codes",
    "",
    GENERATED,
    "",
    "Every error has a code for programs, and a message that says what is wrong:",
    "",
    "```json",
    '{ "error": { "code": "stream_not_found", "message": "the stream does not exist; …" } }',
    "```",
    "",
    "After 408, 429 and 503, wait for the seconds in `Retry-After`, if any, plus a random " +
    "backoff, and retry. Most " +
    "other errors persist until the request or the stream changes. After `outcome_unknown` and " +
    "`internal`, a write may have been applied. Releases can add codes, so handle unknown ones " +
    "by their status. In TypeScript, the codes are the type `ServerErrorCode` of " +
    "`@ursula/client`.",
    ...Object.entries(listedErrors()).flatMap(([heading, errors]) => [
      "",
      `## ${heading}`,
      "",
      ...errors.toSorted((one, other) => one.status - other.status).map(item),
    ]),
    "",
    "## Errors of Yjs documents",
    "",
    "Routes below `/v1/yjs/` have the codes of the Yjs protocol, with the usual messages: " +
    "`INVALID_REQUEST` (400, 405), `DOCUMENT_NOT_FOUND` (404), `OFFSET_EXPIRED` (410), " +
    "`RATE_LIMITED` (429) and `INTERNAL_ERROR` (500). `STREAM_NOT_FOUND` means that an awareness " +
    "channel is missing. All other codes are those above, in capitals.",
    "",
  ].join("\n");
}

/** @param advice replaces what the message says to do */
function listed(code: string, status: number, message: string, advice?: string): ListedError {
  const found = REMEDY.exec(message);
  if (found === null) return { code, status, cause: sentence(message), remedy: advice };
  const remedy = advice ?? sentence(message.slice(found.index + found[0].length));
  return { code, status, cause: sentence(message.slice(0, found.index)), remedy };
}

function item({ code, status, cause, remedy = "" }: ListedError): string {
  const other = PROTOCOL_CODES[code as ErrorCode];
  const alias = other === undefined ? "" : ` (\`${other}\` on routes of subscriptions)`;
  return `- ${status} \`${code}\`${alias}: ${cause} ${remedy}`.replace(/ +/g, " ");
}

/** The parts of a message that are code. */
const CODE = new RegExp(
  [
    /(?:ursulactl [a-z]+ )?--[a-z-]+(?: none)?/,
    /Authorization: Bearer TOKEN|OFFSET~INCARNATION|PUT \/\{\w+\}/,
    /\b[A-Z][a-z]+(?:-[A-Z][A-Za-z]+)+\b(?:: true|: \*)?/,
    /\b[a-z]+(?:_[a-z]+)+\b|^[a-z]+(?= is not valid)/,
    /(?<= )(?:_+|-1|-|\.\.?|now(?= \(the end))(?=$|[ ,])/,
  ].map(({ source }) => source).join("|"),
  "g",
);

function sentence(text: string): string {
  const marked = text.replace(CODE, "`$&`");
  return marked && `${marked[0]?.toUpperCase()}${marked.slice(1)}.`;
}
