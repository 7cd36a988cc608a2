/**
 * Checks responses against the OpenAPI documents. `send()` of `client.ts` and `GuardedNode` do this for
 * every response, so a status, an error code, a header or a field that isn't described fails the test
 * that meets it.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Ajv, type ValidateFunction } from "ajv";
import { adminRoute } from "../../http/admin/routes.ts";
import { ADMIN_API, CLIENT_API } from "../../http/openapi/apis.ts";
import {
  type Api,
  documentOf,
  type OperationObject,
  type ResponseObject,
} from "../../http/openapi/document.ts";
import { type Schema, SCHEMAS } from "../../protocol/schema.ts";
import { routeOf } from "../../http/routes.ts";

/** A response. Without `text`, its body isn't checked. */
export interface Received {
  readonly status: number;
  readonly headers: Headers;
  readonly text?: string | undefined;
}

/** Headers of our protocols, which must all be described. */
const OWN_HEADER = /^(?:stream|producer|upstream)-/;

const ajv = new Ajv({
  meta: false,
  validateSchema: false,
  allowUnionTypes: true,
  code: { optimize: false },
  formats: {
    ...{ int64: true, binary: true, uri: true, date: /^\d{4}-\d\d-\d\d$/ },
    "date-time": (text: string) => !Number.isNaN(Date.parse(text)),
  },
});
/** Equal schemas share a validator, because it takes long to compile one. */
const validators = new Map<string, ValidateFunction>();
const validatorsBySchema = new WeakMap<Schema, ValidateFunction>();
const operations = new Map<Api, Map<string, OperationObject>>();

/** @throws AssertionError if the response isn't as the description of its request says */
export function assertDescribed(method: string, url: string, received: Received): void {
  const path = new URL(url).pathname;
  const problems = operationsFor(method, path).map((one) => problemOf(one, method, received));
  if (problems.length === 0 || problems.includes(undefined)) return;
  assert.fail(
    `${method} ${path.slice(0, 200)} has responded with ${received.status}, but ${problems[0]}. ` +
      "Correct the response, or the row of its route.",
  );
}

/** Operations that a request can be for. This depends on its address, and on whether the proxy is on. */
function operationsFor(method: string, path: string): OperationObject[] {
  const admin = adminRoute(path, Infinity);
  const patterns: [Api, string | undefined][] = [
    ...[true, false].map((hasProxy): [Api, string | undefined] => {
      const route = routeOf(path, hasProxy);
      return [CLIENT_API, typeof route === "object" ? route.pattern : undefined];
    }),
  ];
  if (typeof admin === "object") {
    patterns.unshift([ADMIN_API, admin.route.path + (admin.via ? " via" : "")]);
  }
  return patterns.flatMap(([api, pattern]) => {
    const all = operationsOf(api);
    const fallback = method === "HEAD" ? all.get(`GET ${pattern}`) : undefined;
    return all.get(`${method} ${pattern}`) ?? fallback ?? [];
  });
}

function operationsOf(api: Api): Map<string, OperationObject> {
  let found = operations.get(api);
  if (found !== undefined) return found;
  operations.set(api, found = new Map());
  const { paths, components } = documentOf(api, "");
  for (const [name, schema] of Object.entries(components.schemas)) {
    if (ajv.schemas[name] === undefined) ajv.addSchema(closed(schema), name);
  }
  for (const { route, path, method } of api.endpoints) {
    const operation = paths[path]?.[method.toLowerCase()];
    if (operation !== undefined) {
      found.set(path.includes("{via}") ? `${route} via` : route, operation);
    }
  }
  return found;
}

function problemOf(
  { operationId, responses }: OperationObject,
  method: string,
  received: Received,
): string | undefined {
  const response = responses[received.status];
  const problem = response === undefined
    ? `lacks this status (${received.text?.slice(0, 200)})`
    : headerProblem(response, received) ??
      (method === "HEAD" ? undefined : bodyProblem(response, received));
  return problem && `the description of ${operationId} ${problem}`;
}

function headerProblem(
  response: ResponseObject,
  { status, headers }: Received,
): string | undefined {
  const described = Object.entries(response.headers ?? {});
  for (const [name, { schema, required }] of described) {
    const text = headers.get(name);
    if (text === null && required) return `requires the header ${name}`;
    if (text === null) continue;
    const isJson = schema.type !== "string" && /^(?:true|false|\d+)$/.test(text);
    const problem = mismatch(schema, isJson ? JSON.parse(text) : text);
    if (problem !== undefined) return `says that ${name}: ${text}${problem}`;
  }
  // Errors carry what is known about the stream, whether that helps or not.
  if (status >= 400) return undefined;
  const names = described.map(([name]) => name.toLowerCase());
  const unknown = [...headers.keys()].filter((name) =>
    OWN_HEADER.test(name) && !names.includes(name)
  );
  return unknown.length === 0 ? undefined : `lacks the header ${unknown.join(", ")}`;
}

function bodyProblem(response: ResponseObject, { headers, text }: Received): string | undefined {
  if (!text) return undefined;
  const { content = {}, "x-error-codes": codes } = response;
  const type = headers.get("content-type")?.split(";")[0]?.trim().toLowerCase() ?? "";
  const { schema } = content[type] ?? content[type.replace(/\/.*/, "/*")] ?? content["*/*"] ?? {};
  if (schema === undefined) return `has no body of the type ${type}`;
  // A schema without these takes any data of a client, which needn't be valid.
  if (schema.type === "string" || (schema.type ?? schema.$ref) === undefined) return undefined;
  const value = JSON.parse(text);
  const problem = mismatch(schema, value);
  if (problem !== undefined) return `says that the body${problem}: ${text.slice(0, 500)}`;
  const code = codes && value.error.code;
  return code === undefined || codes?.includes(code) ? undefined : `lacks the error ${code}`;
}

/** Says how a value differs from a schema, if it does. */
function mismatch(schema: Schema, value: unknown): string | undefined {
  const validate = validatorsBySchema.get(schema) ?? validatorOf(schema);
  if (validate(value)) return undefined;
  return ajv.errorsText(validate.errors, { dataVar: "" }) +
    JSON.stringify(validate.errors?.[0]?.params);
}

function validatorOf(schema: Schema): ValidateFunction {
  const key = JSON.stringify(schema);
  const validate = validators.get(key) ?? ajv.compile(closed(schema));
  validators.set(key, validate);
  validatorsBySchema.set(schema, validate);
  return validate;
}

/** A schema whose objects have no other fields, and whose references are names. */
function closed(schema: Schema): Schema {
  return JSON.parse(JSON.stringify(schema), (key, value) => {
    if (key === "$ref") return value.slice(SCHEMAS.length);
    const isOpen = value?.type?.includes?.("object") && value.properties !== undefined;
    return isOpen ? { additionalProperties: false, ...value } : value;
  });
}
