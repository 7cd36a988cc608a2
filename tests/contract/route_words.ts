/**
 * The words that have a meaning in the server's paths.
 *
 * @module
 */

import { ROUTES } from "../../http/routes.ts";

/** The router knows these words, although no pattern has them. */
const BUILT_IN = ["stream", "yjs", "docs", "_default"];

/** The fixed segments of all client routes, so that tests cover a new route without a change. */
export const ROUTE_WORDS: readonly string[] = [
  ...new Set([
    ...Object.keys(ROUTES).flatMap((pattern) => pattern.split("/")),
    ...BUILT_IN,
  ]),
].filter((word) => word !== "" && !word.startsWith("{"));
