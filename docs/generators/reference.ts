/**
 * Writes the operations and types of an OpenAPI document as Markdown.
 *
 * @module
 */

import {
  type Api,
  type ContentObject,
  documentOf,
  type Endpoint,
  type OpenApiDocument,
  type OperationObject,
  type ParameterObject,
} from "../../http/openapi/document.ts";
import { GENERAL_ERRORS } from "../../http/openapi/errors.ts";
import { type Schema, SCHEMAS } from "../../protocol/schema.ts";

/** Section titles that differ from their OpenAPI tags. */
const TITLES: Readonly<Record<string, string>> = { "Messages for later": "Scheduled messages" };
const TYPES = "Types";
const HEADERS = "Headers of responses";

/** The lines of the reference of an API, beginning with a list of its sections. */
export function reference(api: Api): string[] {
  const document = documentOf(api, "");
  const explained = new Map<string, string>();
  const sections = document.tags.map(({ name: tag }) => {
    const routes = api.endpoints.filter(({ alias }) => alias === undefined).flatMap((endpoint) => {
      const operation = operationAt(document, endpoint);
      return operation?.tags.includes(tag) ? [{ endpoint, operation }] : [];
    });
    const hooks = Object.values(document.webhooks ?? {}).flatMap(Object.values<OperationObject>)
      .filter(({ tags }) => tags.includes(tag));
    return section(TITLES[tag] ?? tag, [
      ...routes.flatMap(({ endpoint, operation }) =>
        route(operation, requestsOf(api, endpoint), guideOf(endpoint), explained)
      ),
      ...hooks.flatMap((hook) => route(hook, ["POST WEBHOOK_URL"], undefined, explained)),
    ]);
  });
  const rest = [section(HEADERS, responseHeaders(document)), section(TYPES, types(document))];
  const titles = [...document.tags.map(({ name }) => TITLES[name] ?? name), HEADERS, TYPES];
  return [titles.map((title) => `[${title}](#${anchorOf(title)})`).join(" · "), ""]
    .concat(...sections, ...rest);
}

function section(title: string, lines: readonly string[]): string[] {
  return [`## ${title}`, "", ...lines, ""];
}

function operationAt({ paths }: OpenApiDocument, { path, method }: Endpoint) {
  return paths[path]?.[method.toLowerCase()];
}

function requestsOf({ endpoints }: Api, { route }: Endpoint): string[] {
  return endpoints.filter((one) => one.route === route).map(({ method, path }) =>
    `${method} ${path}`
  );
}

/** The first link of a purpose. One without a page is into `http-api.md`. */
function guideOf({ action: { purpose } }: Endpoint): string | undefined {
  return /\]\(([^)]+)\)/.exec(purpose)?.[1]?.replace(/^#/, "http-api.md#");
}

/** @param explained for each parameter so far, the summary of the operation that explains it */
function route(
  { summary, description, parameters, requestBody, responses }: OperationObject,
  requests: readonly string[],
  guide: string | undefined,
  explained: Map<string, string>,
): string[] {
  const asked = parameters.filter(({ name }) => name !== "bucket" && name !== "stream")
    .concat(
      parameters.filter((one) => one.in === "query" && /^(?:bucket|stream)$/.test(one.name ?? "")),
    );
  const byPlace = Map.groupBy(asked, (one) => {
    const key = JSON.stringify(one);
    if (!explained.has(key)) explained.set(key, summary);
    return explained.get(key) ?? summary;
  });
  const others = [...byPlace].filter(([place]) => place !== summary).map(([place, some]) =>
    `- ${some.map(nameOf).join(", ")}: see [${place}](#${anchorOf(place)}).`
  );
  const outcomes = Object.entries(responses).flatMap(([status, response]) => {
    const [meaning = ""] = response.description.split("\n\n");
    if (meaning.startsWith("Error: ")) return [];
    const names = Object.keys(response.headers ?? {}).map((name) => `\`${name}\``).join(", ");
    const said = status === "304" || names === "" ? "" : ` Headers: ${names}.`;
    return [`- **${status}** ${meaning}${said}`, ...indented(bodies(response.content))];
  });
  const errors = Object.entries(responses).flatMap(([status, response]) => {
    const own = (response["x-error-codes"] ?? []).filter((code) => !isGeneral(code));
    return own.length === 0 ? [] : `- **${status}** ${own.map((code) => `\`${code}\``).join(", ")}`;
  });
  return [
    `### ${summary}`,
    "",
    "```http",
    ...requests,
    "```",
    "",
    [description?.replaceAll("\n\n", " "), guide && `See the [guide](${guide}).`].join(" ").trim(),
    ...part("Parameters", [...(byPlace.get(summary) ?? []).map(parameter), ...others]),
    ...part(
      requestBody?.required === false ? "Body (optional)" : "Body",
      bodies(requestBody?.content),
    ),
    ...part("Responses", [...outcomes, ...errors]),
    "",
  ];
}

/** Also the codes that Yjs has instead of general ones. */
function isGeneral(code: string): boolean {
  return GENERAL_ERRORS.has(code.toLowerCase()) ||
    ["RATE_LIMITED", "INTERNAL_ERROR"].includes(code);
}

function part(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", `${title}:`, "", ...lines];
}

function nameOf({ name, in: place }: ParameterObject): string {
  return `\`${place === "query" ? `?${name}` : place === "path" ? `{${name}}` : name}\``;
}

function parameter(one: ParameterObject): string {
  const need = one.required && one.in !== "path" ? ", required" : "";
  return `- ${nameOf(one)} (${typeOf(one.schema)}${need}): ${one.description}`;
}

function bodies(content: ContentObject = {}): string[] {
  const hasAny = "*/*" in content;
  return Object.entries(content).flatMap(([type, { schema }]) => {
    const { description, $ref, type: kind } = schema;
    const shape = $ref !== undefined || kind === "array" ? typeOf(schema) : undefined;
    const said = [shape && `${shape}.`, description].filter(Boolean).join(" ");
    // Such types only help generators.
    if (hasAny && type !== "*/*" && said === "") return [];
    const name = type === "*/*" ? "Any content type" : `\`${type}\``;
    return [`- ${name}${said && `: ${said}`}`, ...indented(fields(schema))];
  });
}

/** The fields of an object, or of the objects in an array. */
function fields(schema: Schema): string[] {
  const { properties = {}, required = [] } = (schema.items ?? schema) as {
    properties?: Record<string, Schema>;
    required?: string[];
  };
  return Object.entries(properties).flatMap(([name, field]) => {
    const type = typeOf(field) + (required.includes(name) ? "" : ", optional");
    const meaning = field.description === undefined ? "" : `: ${field.description}`;
    return [`- \`${name}\` (${type})${meaning}`, ...indented(fields(field))];
  });
}

function typeOf(schema: Schema): string {
  const { $ref, anyOf, enum: values, type, items, format, minimum = 0, maximum } = schema;
  if (typeof $ref === "string") {
    const name = $ref.slice(SCHEMAS.length);
    return `[${name}](#${anchorOf(name)})`;
  }
  if (Array.isArray(anyOf)) return anyOf.map(typeOf).join(" or ");
  if (Array.isArray(values)) {
    return values.map((value) => value === "" ? "empty" : `\`${value}\``).join(", ");
  }
  const [kind = "any", isNullable] = [type].flat();
  let text = String(kind);
  if (kind === "array") text = `array of ${typeOf(items as Schema)}`.replace(" of any", "");
  if (format === "date-time") text = "time";
  if (typeof maximum === "number" && maximum < 2 ** 31) text += ` from ${minimum} to ${maximum}`;
  if (schema.default !== undefined) text += `, by default ${schema.default}`;
  return isNullable ? `${text} or null` : text;
}

function responseHeaders({ paths }: OpenApiDocument): string[] {
  const meanings = new Map<string, string>();
  for (const { responses } of Object.values(paths).flatMap(Object.values<OperationObject>)) {
    for (const { headers = {} } of Object.values(responses)) {
      for (const [name, { description = "" }] of Object.entries(headers)) {
        if (!meanings.has(name)) meanings.set(name, description);
      }
    }
  }
  return [...meanings].map(([name, meaning]) => `- \`${name}\`: ${meaning}`).sort();
}

function types({ components: { schemas } }: OpenApiDocument): string[] {
  return Object.keys(schemas).sort().flatMap((name) => {
    const schema = schemas[name] ?? {};
    return [`### ${name}`, "", schema.description ?? "", "", ...fields(schema), ""];
  });
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}

/** Returns the anchor that GitHub gives a heading. */
export function anchorOf(heading: string): string {
  return heading.toLowerCase().replace(/[^\w\s-]/g, "").replace(/\s/g, "-");
}
