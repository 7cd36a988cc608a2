import assert from "node:assert/strict";
import { VirtualTime } from "../tests/client/virtual_time.ts";

Deno.test("returnTo() leaves the address alone while the browser goes back", async () => {
  const calls: string[] = [];
  const history = {
    state: undefined as unknown,
    pushState(state: unknown) {
      this.state = state;
    },
    replaceState: (_: unknown, __: string, hash: string) => calls.push(hash),
    back: () => calls.push("back"),
  };
  const globals = Object.entries({ history, location: { hash: "#/buckets/demo/a" } });
  using stack = new DisposableStack();
  for (const [name, value] of globals) {
    const before = Object.getOwnPropertyDescriptor(globalThis, name);
    Object.defineProperty(globalThis, name, { value, configurable: true });
    stack.defer(() => {
      if (before === undefined) Reflect.deleteProperty(globalThis, name);
      else Object.defineProperty(globalThis, name, before);
    });
  }
  const { goTo, returnTo, routeOfStream } = await import("./route.ts");
  using time = new VirtualTime();
  const list = routeOfStream("demo/a");
  goTo({ ...list, beside: 0 });
  goTo({ ...list, beside: 7 }, true);
  calls.length = 0;
  returnTo(list);
  await time.until(new Promise((resolve) => setTimeout(resolve, 1_000)));
  assert.deepEqual(calls, ["#/buckets/demo/a?message=7", "back"]);
});
