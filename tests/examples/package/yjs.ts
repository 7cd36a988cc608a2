/**
 * `@ursula/adapters/yjs` for the manual's examples. If the import map pointed into `adapters/`, Deno
 * would link that package, which would then use its own version of the AI SDK instead of the tests'.
 *
 * @module
 */

export * from "../../../adapters/yjs.ts";
