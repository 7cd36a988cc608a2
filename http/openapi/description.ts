/**
 * The fields of a route that describe its requests and responses. The rights, and the errors of the
 * guards, follow from its other fields.
 *
 * @module
 */

import type { ErrorCode } from "../../protocol/mod.ts";
import type { Schema } from "../../protocol/schema.ts";

/** A parameter or a header. Its meaning is the description of its schema. */
export interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly schema: Schema;
  readonly isRequired?: true;
}

/** The schema of a body, by content type. */
export type Content = Readonly<Record<string, Schema>>;

/** A response that isn't an error of this server. */
export interface Outcome {
  readonly meaning: string;
  readonly headers?: readonly Parameter[];
  readonly content?: Content;
}

/** An error as clients see it. Other protocols have codes that `protocol/errors.ts` doesn't. */
export interface SentError {
  readonly code: string;
  readonly status: number;
  readonly message: string;
  /** Our own code for it, if there is one. */
  readonly own?: ErrorCode;
}

/** What a method takes and returns on a path. */
export interface Description {
  /** The `operationId`. Generated clients name a method after it, so it must not change. */
  readonly id: string;
  /** What the purpose of the route leaves out. Markdown, without links. */
  readonly details?: string;
  /** `{bucket}` and `{stream}` in the path need none. */
  readonly parameters?: readonly Parameter[];
  readonly body?: { readonly content: Content; readonly isOptional?: true };
  /** By status. */
  readonly responses: Readonly<Record<number, Outcome>>;
  /** Its own errors. `errors.ts` adds those that most requests can get. */
  readonly errors?: readonly (ErrorCode | SentError)[];
  /** For another protocol that has its own code for every error. */
  readonly translate?: (code: string, status: number) => string;
  /** For a route that checks credentials itself: the security schemes that it accepts. */
  readonly security?: readonly ("accessToken" | "workerToken")[];
}

/** The fields of a route for OpenAPI and the reference. */
export interface Documentation extends Description {
  /** A summary in Markdown, with links into the manual. */
  readonly purpose: string;
}

/** Requests that the server sends, by name. */
export type Webhooks = Readonly<Record<string, Description & { readonly summary: string }>>;

/** A `{name}` in the path. */
export function inPath(name: string, schema: Schema): Parameter {
  return { name, in: "path", schema, isRequired: true };
}

/** A parameter of the query. */
export function inQuery(name: string, schema: Schema): Parameter {
  return { name, in: "query", schema };
}

/** A header of a request or response. */
export function header(name: string, schema: Schema): Parameter {
  return { name, in: "header", schema };
}

/** Marks a parameter or header that is always there. */
export function required(parameter: Parameter): Parameter {
  return { ...parameter, isRequired: true };
}

/** A response with JSON. */
export function json(meaning: string, schema: Schema, headers?: readonly Parameter[]): Outcome {
  return { meaning, headers, content: { "application/json": schema } };
}

/** The body of a request with JSON. */
export function jsonBody(schema: Schema): NonNullable<Description["body"]> {
  return { content: { "application/json": schema } };
}
