/**
 * Builders of JSON Schemas, from which TypeScript infers types. Objects are open, because later releases
 * can add fields; the tests close them.
 *
 * @module
 */

import { OFFSET_DIGITS } from "./offset.ts";

declare const VALUE: unique symbol;

/** A JSON Schema (draft 2020-12) for values of type `T`. */
export interface Schema<T = unknown> {
  /** Carries the type `T` for the compiler. It is never set at run time. */
  readonly [VALUE]?: { readonly type: T };
  readonly description?: string;
  /**
   * The full definition of a {@linkcode named} schema, to which its `$ref` points. It goes into the
   * `components` section of the OpenAPI document.
   */
  readonly definition?: Schema;
  readonly [keyword: string]: unknown;
}

/** Further keywords of a schema, such as `pattern`. */
export type Keywords = Readonly<Record<string, unknown>>;

/** A field that an object can lack. */
export interface Optional<T = unknown> {
  readonly isOptional: true;
  readonly schema: Schema<T>;
}

/** The type that a schema describes: `Infer<typeof SCHEMA>`. */
export type Infer<S> = S extends Optional<infer T> ? T : S extends Schema<infer T> ? T : never;

type Shape = Readonly<Record<string, Schema | Optional>>;

/** The type of an object with these fields. */
export type ObjectOf<S extends Shape> = Flat<
  & { readonly [Name in keyof S as S[Name] extends Optional ? never : Name]: Infer<S[Name]> }
  & { readonly [Name in keyof S as S[Name] extends Optional ? Name : never]?: Infer<S[Name]> }
>;

type Flat<T> = { [Name in keyof T]: T[Name] };

/** A schema for each field of a type, so that a new field doesn't compile until it is described. */
export type Fields<T> = {
  readonly [Name in keyof T]-?: undefined extends T[Name] ? Schema | Optional : Schema;
};

/** The `$ref` prefix of named schemas. */
export const SCHEMAS = "#/components/schemas/";

/** A string. */
export function text(description?: string, more: Keywords = {}): Schema<string> {
  return { type: "string", description, ...more };
}

/** A whole number, by default one that isn't negative. */
export function integer(description?: string, more: Keywords = {}): Schema<number> {
  return { type: "integer", format: "int64", minimum: 0, description, ...more };
}

/** Any number. */
export function number(description?: string): Schema<number> {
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
export function flag(description?: string): Schema<boolean> {
  return { type: "boolean", description };
}

/**
 * A time in the format of RFC 3339. Don't use this for request headers, because some generators of
 * OpenAPI clients reject it there.
 */
export function time(description?: string): Schema<string> {
  return text(description, { format: "date-time" });
}

/** One of these strings. */
export function choice<const T extends string>(
  values: readonly T[],
  description?: string,
): Schema<T> {
  return { type: "string", description, enum: values };
}

/** An array. */
export function list<T>(
  items: Schema<T>,
  description?: string,
  more: Keywords = {},
): Schema<readonly T[]> {
  return { type: "array", items, description, ...more };
}

/** An object whose fields can have any names. */
export function map<T>(
  values: Schema<T>,
  description?: string,
): Schema<Readonly<Record<string, T>>> {
  return { type: "object", additionalProperties: values, description };
}

/** An object with these fields. */
export function object<S extends Shape>(
  fields: S,
  description?: string,
  more: Keywords = {},
): Schema<ObjectOf<S>> {
  const entries = Object.entries(fields);
  const properties = entries.map(([name, field]) => [name, field.schema ?? field]);
  const required = entries.filter(([, { isOptional }]) => !isOptional).map(([name]) => name);
  return {
    type: "object",
    description,
    properties: Object.fromEntries(properties),
    required: required.length > 0 ? required : undefined,
    ...more,
  };
}

/** An object whose type is declared elsewhere. */
export function objectFor<T>(
  fields: NoInfer<Fields<T>>,
  description?: string,
  more: Keywords = {},
): Schema<T> {
  return object<Shape>(fields, description, more) as Schema<T>;
}

/** Marks a field that an object can lack. */
export function optional<T>(schema: Schema<T>): Optional<T> {
  return { isOptional: true, schema };
}

/** The schema, or `null`. */
export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  const { description, ...rest } = schema;
  if (typeof rest.type !== "string") return { anyOf: [rest, { type: "null" }], description };
  const values = Array.isArray(rest.enum) ? [...rest.enum, null] : undefined;
  return { ...schema, type: [rest.type, "null"], enum: values };
}

/** Gives a schema a name. Generated clients use it as a type name, so their users rely on it. */
export function named<T>(name: string, definition: Schema<T>): Schema<T> {
  return { $ref: SCHEMAS + name, definition };
}

/** Returns a schema with another description, for one particular use. */
export function about<T>(schema: Schema<T>, description: string): Schema<T> {
  return { ...schema, description };
}

/** Any bytes. */
export const BYTES: Schema = text(undefined, { format: "binary" });

/** An offset in a response. */
export const OFFSET: Schema<string> = text(undefined, { pattern: `^[0-9]{${OFFSET_DIGITS}}$` });
