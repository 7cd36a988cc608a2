// Stands for a payment provider, a warehouse and a mail service.

import { GiveUp } from "@ursula/client";
import type { Shop } from "./order.ts";

/** Only prints its calls. A real service gets `key` as its `Idempotency-Key` header. */
export const shop: Shop = async (action, { id, item }, key) => {
  await new Promise((resolve) => setTimeout(resolve, 300));
  if (action === "reserve" && /unicorn/i.test(item)) throw new GiveUp(`${item} is out of stock`);
  console.log(`${action} order ${id}, with the key ${key}`);
};
