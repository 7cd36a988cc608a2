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
/** The sentence of an operation's description that says which tokens it accepts. */
const NEEDS = /A token needs the scope (`.+?`)(?:, and the permission (`.+?`))?\./;
/** Fewer headers or fields than this are easier to read again than to look up. */
const REPEATS_MIN = 3;
/** It takes more headers to justify a link to another route. */
const LINKED_HEADERS_MIN = 10;
/** A response of up to this many characters is repeated, too. */
const REPEATED_LENGTH_MAX = 130;

/** An API whose page already describes some of the types. */
interface OtherPage {
  readonly api: Api;
  readonly path: string;
}

/** A route that later ones link to, instead of repeating it. */
interface Place {
  readonly request: string;
  readonly anchor: string;
}

/** What the routes so far have described. */
interface Earlier {
  /** For each parameter and response, the first route that has it. */
  readonly explained: Map<string, Place>;
  readonly listed: HeaderList[];
}

/** The headers of a response, which later responses can refer to. */
interface HeaderList {
  readonly place: Place;
  readonly status: string;
  readonly names: readonly string[];
}

/** The lines of the reference of an API, beginning with a list of its sections. */
export function reference(api: Api, other?: OtherPage): string[] {
  const document = documentOf(api, "");
  const earlier: Earlier = { explained: new Map(), listed: [] };
  const sections = document.tags.map(({ name: tag }) => {
    const routes = api.endpoints.filter(({ alias }) => alias === undefined).flatMap((endpoint) => {
      const operation = operationAt(document, endpoint);
      return operation?.tags.includes(tag) ? [{ endpoint, operation }] : [];
    });
    const hooks = Object.values(document.webhooks ?? {}).flatMap(Object.values<OperationObject>)
      .filter(({ tags }) => tags.includes(tag));
    const guides = new Set(routes.map(({ endpoint }) => guideOf(endpoint)));
    const [common] = guides.size === 1 ? guides : [];
    return section(TITLES[tag] ?? tag, [
      ...common === undefined ? [] : [`See the [guide](${common}).`, ""],
      ...routes.flatMap(({ endpoint, operation }) => {
        const guide = common === undefined ? guideOf(endpoint) : undefined;
        return route(operation, requestsOf(api, endpoint), guide, earlier);
      }),
      ...hooks.flatMap((hook) => route(hook, ["POST WEBHOOK_URL"], undefined, earlier)),
    ]);
  });
  const rest = [
    section(HEADERS, responseHeaders(document, other)),
    section(TYPES, types(document, other)),
  ];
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

function route(
  { summary, description, parameters, requestBody, responses }: OperationObject,
  requests: readonly string[],
  guide: string | undefined,
  { explained, listed }: Earlier,
): string[] {
  const asked = parameters.filter(({ name }) => name !== "bucket" && name !== "stream")
    .concat(
      parameters.filter((one) => one.in === "query" && /^(?:bucket|stream)$/.test(one.name ?? "")),
    );
  const here = { request: requests[0] ?? "", anchor: anchorOf(summary) };
  const placeOf = (key: string): Place => {
    if (!explained.has(key)) explained.set(key, here);
    return explained.get(key) ?? here;
  };
  const byPlace = Map.groupBy(asked, (one) => placeOf(JSON.stringify(one)));
  const others = [...byPlace].flatMap(([place, some]) => {
    const names = some.filter((one) => one.in !== "path").map(nameOf).join(", ");
    return place === here || names === "" ? [] : `- [${names}](#${place.anchor})`;
  });
  const takes = (name: string) => parameters.some((one) => one.name === name);
  const isImplied = (code: string) =>
    code.toLowerCase() === "incarnation_mismatch" && takes("Stream-Incarnation");
  const errors = Object.entries(responses).flatMap(([status, response]) => {
    const own = (response["x-error-codes"] ?? []).filter((code) =>
      !isGeneral(code) && !isImplied(code)
    );
    return own.length === 0 ? [] : `- **${status}** ${codeList(own)}`;
  });
  const results = [...outcomes(responses, here, listed), ...errors].map((text) => {
    const place = placeOf(text);
    if (place === here || text.length <= REPEATED_LENGTH_MAX) return text;
    return `${text.split(" ", 2).join(" ")} As for [\`${place.request}\`](#${place.anchor}).`;
  });
  const [needs = "", scope, permission] = NEEDS.exec(description ?? "") ?? [];
  const purpose = description?.replace(needs, "").replaceAll("\n\n", " ").trim();
  return [
    `### ${summary}`,
    "",
    "```http",
    ...requests,
    "```",
    "",
    [purpose, guide && `See the [guide](${guide}).`].join(" ").trim(),
    ...scope ? ["", `Scope: ${scope}.${permission ? ` Permission: ${permission}.` : ""}`] : [],
    ...part("Parameters", [...(byPlace.get(here) ?? []).map(parameter), ...others]),
    ...part(
      requestBody?.required === false ? "Body (optional)" : "Body",
      bodies(requestBody?.content),
    ),
    ...part("Responses", results),
    "",
  ];
}

/** The responses that aren't errors. */
function outcomes(
  responses: OperationObject["responses"],
  here: Place,
  listed: HeaderList[],
): string[] {
  return Object.entries(responses).flatMap(([status, response]) => {
    const [meaning = ""] = response.description.split("\n\n");
    // The description of `If-None-Match` explains 304.
    if (meaning.startsWith("Error: ") || status === "304") return [];
    const names = Object.keys(response.headers ?? {});
    const said = names.length === 0
      ? ""
      : ` Headers: ${headersOf({ place: here, status, names }, listed)}.`;
    const { "application/json": json, ...rest } = response.content ?? {};
    const isJson = json !== undefined && Object.keys(rest).length === 0;
    const shape = isJson ? shapeOf(json.schema) : undefined;
    return [
      [`- **${status}**`, shape && `(${shape})`, meaning, isJson && json.schema.description]
        .filter(Boolean).join(" ") + said,
      ...indented(isJson ? fields(json.schema) : bodies(response.content)),
    ].join("\n");
  });
}

/** Lists headers, or refers to the longest earlier list that they include. */
function headersOf(list: HeaderList, listed: HeaderList[]): string {
  const [base] = listed.filter(({ place, names }) =>
    names.length >= (place === list.place ? REPEATS_MIN : LINKED_HEADERS_MIN) &&
    names.every((name) => list.names.includes(name))
  ).sort((one, other) => other.names.length - one.names.length);
  if (base === undefined) {
    listed.push(list);
    return codeList(list.names);
  }
  const { place, status, names } = base;
  const route = place === list.place ? "" : ` of [\`${place.request}\`](#${place.anchor})`;
  const more = list.names.filter((name) => !names.includes(name));
  return `as for ${status}${route}${more.length === 0 ? "" : `, and ${codeList(more)}`}`;
}

function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(", ");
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
    const shape = shapeOf(schema);
    const said = [shape && `${shape}.`, schema.description].filter(Boolean).join(" ");
    // Such types only help generators.
    if (hasAny && type !== "*/*" && said === "") return [];
    const name = type === "*/*" ? "Any content type" : `\`${type}\``;
    return [`- ${name}${said && `: ${said}`}`, ...indented(fields(schema))];
  });
}

/** The type of a body, unless its fields describe it. */
function shapeOf(schema: Schema): string | undefined {
  return schema.$ref !== undefined || schema.type === "array" ? typeOf(schema) : undefined;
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

function responseHeaders(document: OpenApiDocument, other?: OtherPage): string[] {
  if (other === undefined) return headerMeanings(document);
  const known = headerMeanings(documentOf(other.api, ""));
  return [
    `See the [headers for clients](${other.path}#${anchorOf(HEADERS)}).`,
    "",
    ...headerMeanings(document).filter((line) => !known.includes(line)),
  ];
}

function headerMeanings({ paths }: OpenApiDocument): string[] {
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

function types({ components: { schemas } }: OpenApiDocument, other?: OtherPage): string[] {
  const known = other === undefined ? {} : documentOf(other.api, "").components.schemas;
  const names = Object.keys(schemas).sort();
  const shared = names.filter((name) =>
    JSON.stringify(schemas[name]) === JSON.stringify(known[name])
  );
  const links = shared.map((name) =>
    `<a id="${anchorOf(name)}"></a>[${name}](${other?.path}#${anchorOf(name)})`
  );
  const own = names.filter((name) => !shared.includes(name));
  const described = new Map(own.map((name) => [name, fieldsByName(schemas[name] ?? {})]));
  return [
    ...links.length === 0 ? [] : [`These are the same as for clients: ${links.join(", ")}.`, ""],
    ...own.flatMap((name) => [
      `### ${name}`,
      "",
      schemas[name]?.description ?? "",
      "",
      ...fieldsBeyondBase(name, described),
      "",
    ]),
  ];
}

function fieldsByName(schema: Schema): Map<string, string> {
  const described = Object.entries(schema.properties ?? {}).map(([name, field]) => {
    const lines = fields({ ...schema, properties: { [name]: field } });
    return [name, lines.join("\n")] as const;
  });
  return new Map(described);
}

/** Lists the fields of a type. Those that a smaller type has, too, only link to that. */
function fieldsBeyondBase(type: string, all: ReadonlyMap<string, Map<string, string>>): string[] {
  const own = all.get(type) ?? new Map<string, string>();
  const [base] = [...all].filter(([, other]) => other.size < own.size)
    .map(([name, other]) => ({
      name,
      shared: [...own.keys()].filter((field) => own.get(field) === other.get(field)),
    }))
    .sort((one, other) => other.shared.length - one.shared.length);
  if (base === undefined || base.shared.length < REPEATS_MIN) return [...own.values()];
  return [
    `- ${codeList(base.shared)}: as in [${base.name}](#${anchorOf(base.name)}).`,
    ...[...own].filter(([field]) => !base.shared.includes(field)).map(([, lines]) => lines),
  ];
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}

/** Returns the anchor that GitHub gives a heading. */
export function anchorOf(heading: string): string {
  return heading.toLowerCase().replace(/[^\w\s-]/g, "").replace(/\s/g, "-");
}
