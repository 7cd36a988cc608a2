/**
 * A worker for the example's orders. Before and after each effect, it reports to the test, which may
 * kill it there. Its arguments are the URLs of the server and of the test.
 *
 * @module
 */

import { GiveUp, Ursula } from "../../client/mod.ts";
import { Workflow } from "../../docs/examples/workflow/engine.ts";
import { orderIn } from "../../docs/examples/workflow/order.ts";

/** A place in the worker. The shop's effects have a key. */
export type Point = { when: "before" | "after"; effect: string; key?: string };

const [server = "", test = ""] = Deno.args;

async function reach(point: Point): Promise<void> {
  await (await fetch(test, { method: "POST", body: JSON.stringify(point) })).text();
}

/** Names the requests that are effects of the engine itself. */
function effectOf(request: Request): string | undefined {
  if (request.headers.has("stream-closed")) return "close";
  const key = request.headers.get("stream-message-key");
  return key ? `timer ${key}` : undefined;
}

const ursula = new Ursula(server, {
  retryMs: Infinity,
  async fetch(url, init) {
    const effect = effectOf(new Request(url, { headers: init?.headers }));
    if (effect) await reach({ when: "before", effect });
    const response = await fetch(url, init);
    if (effect && response.ok) await reach({ when: "after", effect });
    return response;
  },
});
const order = orderIn(async (effect, { item }, key) => {
  await reach({ when: "before", effect, key });
  if (effect === "reserve" && item === "unicorn") throw new GiveUp("out of stock");
  await reach({ when: "after", effect, key });
});
// With one step at a time, a stall that ends the lease can't start a second attempt beside the first.
await new Workflow(ursula, "orders", { 1: order })
  .work({ leaseMs: 1_000, concurrency: 1, onError() {} });
