/** A value of a library that a test uses without its types. */
// One test runs with several versions of a library, or with its internals.
// deno-lint-ignore no-explicit-any
export type Untyped = any;

/** Loads modules of `tests/deno.json`, and returns all their exports. */
export async function load(...names: string[]): Promise<Untyped> {
  return Object.assign({}, ...await Promise.all(names.map((name) => import(name))));
}
