/**
 * What server and clients share: headers, offsets, error codes, and how to read paths and queries.
 * Imports no other folder and does no I/O.
 *
 * In comments, `protocol §5.1` is a section of the Durable Streams Protocol:
 * https://github.com/durable-streams/durable-streams/blob/main/PROTOCOL.md
 *
 * @module
 */

export * from "./admin.ts";
export * from "./busy.ts";
export * from "./backup_manifest.ts";
export * from "./batch.ts";
export * from "./decimal.ts";
export * from "./duration.ts";
export * from "./errors.ts";
export * from "./headers.ts";
export * from "./health.ts";
export * from "./health_codes.ts";
export { named } from "./health_words.ts";
export * from "./jsonc.ts";
export * from "./keys.ts";
export * from "./lag.ts";
export * from "./names.ts";
export * from "./offset.ts";
export * from "./path.ts";
export * from "./placement.ts";
export * from "./query.ts";
export * from "./timestamp.ts";
