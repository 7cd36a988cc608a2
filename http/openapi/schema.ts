/**
 * Short ways to write JSON Schemas. Objects are open, because later releases can add fields; the tests
 * close them.
 *
 * @module
 */

/** A JSON Schema (draft 2020-12). */
export interface Schema {
  readonly description?: string;
  /** Of a {@linkcode named} schema: what `$ref` refers to. The document has it in its components. */
  readonly definition?: Schema;
  readonly [keyword: string]: unknown;
}

/** A field that an object can lack. */
export interface Optional {
  readonly isOptional: true;
  readonly schema: Schema;
}

/** A schema for each field of a type, so that a new field doesn't compile until it is described. */
export type Fields<T> = {
  readonly [Name in keyof T]-?: undefined extends T[Name] ? Schema | Optional : Schema;
};

/** Where a document has its named schemas. */
export const SCHEMAS = "#/components/schemas/";

/** A string. @param more other keywords, such as `pattern` */
export function text(description?: string, more: Schema = {}): Schema {
  return { type: "string", description, ...more };
}

/** A whole number, by default one that isn't negative. */
export function integer(description?: string, more: Schema = {}): Schema {
  return { type: "integer", format: "int64", minimum: 0, description, ...more };
}

/** Any number. */
export function number(description?: string): Schema {
  return { type: "number", description };
}

/**
 * Any JSON value, as one of several kinds of request body. `allOf` changes nothing for a validator.
 * Without it, openapi-python-client generates an operation that raises a TypeError for every body.
 */
export function anyJson(description?: string): Schema {
  return { allOf: [{}], description };
}

/** `true` or `false`. */
export function flag(description?: string): Schema {
  return { type: "boolean", description };
}

/** A time in the format of RFC 3339. Not for request headers, where some generators reject it. */
export function time(description?: string): Schema {
  return text(description, { format: "date-time" });
}

/** One of these strings. */
export function choice(values: readonly string[], description?: string): Schema {
  return text(description, { enum: values });
}

/** An array. */
export function list(items: Schema, description?: string, more: Schema = {}): Schema {
  return { type: "array", items, description, ...more };
}

/** An object whose fields can have any names. */
export function map(values: Schema, description?: string): Schema {
  return { type: "object", additionalProperties: values, description };
}

/** An object with these fields. Give it the type of a response, if there is one. */
export function object<T = Record<string, unknown>>(
  fields: NoInfer<Fields<T>>,
  description?: string,
  more: Schema = {},
): Schema {
  const entries = Object.entries<Schema | Optional>(fields);
  const properties = entries.map((
    [name, field],
  ) => [name, field.isOptional ? field.schema : field]);
  const required = entries.filter(([, { isOptional }]) => !isOptional).map(([name]) => name);
  return {
    type: "object",
    description,
    properties: Object.fromEntries(properties),
    required: required.length > 0 ? required : undefined,
    ...more,
  };
}

/** Marks a field that an object can lack. */
export function optional(schema: Schema): Optional {
  return { isOptional: true, schema };
}

/** The schema, or `null`. */
export function nullable(schema: Schema): Schema {
  const { description, ...rest } = schema;
  if (typeof rest.type !== "string") return { anyOf: [rest, { type: "null" }], description };
  const values = Array.isArray(rest.enum) ? [...rest.enum, null] : undefined;
  return { ...schema, type: [rest.type, "null"], enum: values };
}

/** A schema that becomes a type with this name in generated clients, which rely on it. */
export function named(name: string, definition: Schema): Schema {
  return { $ref: SCHEMAS + name, definition };
}

/** A schema with what it means in one place. */
export function about(schema: Schema, description: string): Schema {
  return { ...schema, description };
}

/** Any bytes. */
export const BYTES: Schema = text(undefined, { format: "binary" });
