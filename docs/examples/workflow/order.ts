// The workflow of an order.

import { type Run, StepFailed } from "./engine.ts";

export type Order = { item: string; approvalMs: number };
export type Action = "charge" | "reserve" | "notify" | "refund" | "release";
/** Calls one of the shop's services. They do nothing for a `key` that they have seen before. */
export type Shop = (action: Action, order: Order & { id: string }, key: string) => Promise<unknown>;

const PACKING_MS = 2_000;

/** Returns the function of the workflow. */
export function orderIn(shop: Shop): (run: Run, order: Order) => Promise<string> {
  return async (run, order) => {
    const call = (action: Action, attempts?: number) =>
      run.step(action, (key) => shop(action, { ...order, id: run.id }, key), { attempts });

    // Only a declined payment ends this step. After any other error, the money may be gone.
    await call("charge");
    try {
      await call("reserve", 3);
      if (await run.waitFor("approval", order.approvalMs) === true) {
        await run.sleep("packing", PACKING_MS);
        await call("notify");
        return "shipped";
      }
    } catch (error) {
      if (!(error instanceof StepFailed)) throw error;
    }
    // Even a failed attempt may have reserved the item.
    await call("refund").finally(() => call("release"));
    return "refunded";
  };
}
