/**
 * Attributes each test to its test file, also if a helper calls `Deno.test()`. Failures and the list
 * of the slowest files would otherwise name the helper. Stages load this first.
 *
 * @module
 */

const LOCATION = Symbol.for("Deno.test.location");
const IN_TEST_FILE = /file:\S+_test\.ts:\d+:\d+/g;

const test = new Proxy(Deno.test, {
  apply(register, self, args): void {
    const last = args.at(-1), body = last.fn ?? last;
    body[LOCATION] = new Error().stack?.match(IN_TEST_FILE)?.at(-1);
    Reflect.apply(register, self, args);
  },
});
Object.assign(Deno, { test });
