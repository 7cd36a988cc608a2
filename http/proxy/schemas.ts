/**
 * Describes the routes of the proxy for OpenAPI.
 *
 * @module
 */

import { type Description, type Feature, header, inPath, inQuery, type Parameter, required, type SentError } from "../openapi/description.ts";
import { anyJson, choice, integer, text } from "../../protocol/schema.ts";
import { ANY_DATA, INCARNATION, NO_STREAM } from "../openapi/terms.ts";
import { HEAD_STREAM, READ_STREAM } from "../streams/schemas.ts";
import { type RefusalCode, REFUSALS } from "./refusals.ts";

const ID = inPath("id", text("From the URL in `Location`.", { pattern: "^[A-Za-z0-9_-]{1,64}$" }));
const SECRET = inQuery("secret", text("An access token, instead of `Authorization`."));
const SIGNED: readonly Parameter[] = [
  inQuery("expires", text("From the URL in `Location`.")),
  inQuery("signature", text("From the URL in `Location`. With it, you need no token.")),
];

const TYPE = header("Upstream-Content-Type", text("The content type of the other server."));
const STORED: readonly Parameter[] = [
  TYPE,
  header(
    "Upstream-End",
    choice(["complete", "interrupted", "stopped"], "How the response has ended."),
  ),
];

const ATTEMPT = header(
  "Stream-Attempt",
  text(
    "Names the attempt, so that it goes on without you, and requests with the same name get its response.",
    { pattern: "^[ -~]{1,256}$" },
  ),
);
const ABORT = required(inQuery("action", choice(["abort"], "What to do.")));
const BEGUN: readonly Parameter[] = [
  required(header("Location", text("A signed URL to read or stop the response."))),
  TYPE,
  header("Upstream-Response", text("The `status` and `headers` of the other server, as JSON.")),
];

function refusals(...codes: RefusalCode[]): SentError[] {
  return codes.map((code) => ({ code, status: REFUSALS[code][0], message: REFUSALS[code][1] }));
}

const NO_TOKEN = refusals("MISSING_SECRET", "INVALID_SECRET");
const NOT_SIGNED = refusals("MISSING_SIGNATURE", "SIGNATURE_EXPIRED", "SIGNATURE_INVALID");
const OF_ATTEMPTS = [...NO_TOKEN, ...refusals("INVALID_ATTEMPT", "UPSTREAM_NOT_ALLOWED")];

/** The responses of a route of streams, with the headers of a stored response. */
function stored({ responses }: Description): Description["responses"] {
  return Object.fromEntries(
    Object.entries(responses).map((
      [status, outcome],
    ) => [status, { ...outcome, headers: [...outcome.headers ?? [], ...STORED] }]),
  );
}

/** The proxy. */
export const PROXY_SCHEMAS: Feature = {
  title: "Proxy",
  routes: {
    "POST /v1/proxy": {
      id: "sendThroughProxy",
      details: "Needs `--proxy-allow`, and a token whose `upstreams` cover the URL. The body and " +
        "most headers go to the other server.",
      security: ["accessToken"],
      parameters: [
        required(header("Upstream-URL", text("Where to send the request.", { format: "uri" }))),
        required(
          header(
            "Upstream-Method",
            choice(
              ["GET", "POST", "PUT", "PATCH", "DELETE"],
              "The method of the forwarded request.",
            ),
          ),
        ),
        header(
          "Upstream-Authorization",
          text("The `Authorization` header of the forwarded request."),
        ),
        ATTEMPT,
        header(
          "Stream-Replace",
          text(
            "Begins an interrupted response anew: its signed URL, or `true` with `Stream-Attempt`.",
          ),
        ),
        SECRET,
      ],
      body: { content: { "application/json": anyJson(), ...ANY_DATA }, isOptional: true },
      responses: {
        201: {
          meaning: "The other server has begun its response, which is being stored.",
          headers: BEGUN,
        },
        200: { meaning: "An earlier request has made this attempt.", headers: BEGUN },
        502: {
          meaning: "With `Upstream-Status`: the other server's error, with its body.",
          headers: [header("Upstream-Status", integer("The status of the other server.")), TYPE],
          content: ANY_DATA,
        },
      },
      errors: [
        ...refusals("MISSING_UPSTREAM_URL", "MISSING_UPSTREAM_METHOD", "INVALID_UPSTREAM_METHOD"),
        ...refusals("UPSTREAM_NOT_ALLOWED", "REDIRECT_NOT_ALLOWED", "UPSTREAM_ERROR"),
        ...refusals("UPSTREAM_TIMEOUT", "STORAGE_ERROR", "INVALID_ATTEMPT", "ATTEMPT_STOPPED"),
        ...[...NO_TOKEN, ...NOT_SIGNED, ...NO_STREAM],
        "stream_exists",
      ],
    },
    "GET /v1/proxy": {
      id: "findAttempt",
      security: ["accessToken"],
      parameters: [required(ATTEMPT), SECRET],
      responses: {
        200: { meaning: "The response has begun.", headers: BEGUN },
        202: { meaning: "The other server hasn't sent its headers yet. Ask again." },
      },
      errors: [...OF_ATTEMPTS, ...refusals("ATTEMPT_NOT_FOUND", "ATTEMPT_STOPPED")],
    },
    "PATCH /v1/proxy": {
      id: "stopAttempt",
      security: ["accessToken"],
      parameters: [required(ATTEMPT), ABORT, SECRET],
      responses: { 204: { meaning: "It stops, even if its request is still on its way." } },
      errors: [...OF_ATTEMPTS, ...refusals("INVALID_ACTION")],
    },
    "GET /v1/proxy/{id}": {
      id: "readProxyResponse",
      security: ["accessToken"],
      parameters: [ID, ...SIGNED, SECRET, ...READ_STREAM.parameters ?? []],
      responses: stored(READ_STREAM),
      errors: [...READ_STREAM.errors ?? [], ...NO_TOKEN, ...NOT_SIGNED],
    },
    "HEAD /v1/proxy/{id}": {
      id: "getProxyResponseMetadata",
      security: ["accessToken"],
      parameters: [ID, SECRET],
      responses: stored(HEAD_STREAM),
      errors: [...HEAD_STREAM.errors ?? [], ...NO_TOKEN],
    },
    "PATCH /v1/proxy/{id}": {
      id: "stopProxyResponse",
      parameters: [
        ID,
        ...SIGNED.map(required),
        ABORT,
      ],
      responses: { 204: { meaning: "It stops, or has ended already. What has arrived stays." } },
      errors: [...refusals("INVALID_ACTION"), ...NOT_SIGNED],
    },
    "DELETE /v1/proxy/{id}": {
      id: "deleteProxyResponse",
      security: ["accessToken"],
      parameters: [ID, SECRET],
      responses: { 204: { meaning: "It is deleted, or didn't exist.", headers: [INCARNATION] } },
      errors: [...NO_TOKEN, "stream_gone", "incarnation_mismatch"],
    },
  },
};
