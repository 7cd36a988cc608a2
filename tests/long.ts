/**
 * CI checks each rule once. `deno task test:long` repeats that with more rounds,
 * larger data, real processes and further variants.
 *
 * @module
 */

/** Whether this is `deno task test:long`. */
export const isLong: boolean = Deno.env.get("URSULA_TEST_LONG") === "1";

/** Adds a test that only runs in `deno task test:long`, because it repeats what another one checks. */
export function longTest(name: string, fn: Deno.TestDefinition["fn"]): void {
  Deno.test({ name, fn, ignore: !isLong });
}

/** Returns all variants in `deno task test:long`, and otherwise the first ones. */
export function variants<Variant>(all: readonly Variant[], count = 1): readonly Variant[] {
  return isLong ? all : all.slice(0, count);
}
