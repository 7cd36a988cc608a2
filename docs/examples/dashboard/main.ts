// Counters that many writers add to.

import { readFile } from "node:fs/promises";
import { Ursula } from "@ursula/client";
import { servePage, startUrsula } from "../app.ts";

const server = await startUrsula("dashboard");
const ursula = new Ursula(server, { retryMs: Infinity });

// The server adds up the numbers in all events with a WebAssembly module. It keeps the events,
// because they can have more than this fold counts. A new build of the module replaces the old one.
const events = ursula.stream<Record<string, number>>("shop/events");
await events.create();
await events.fold.set(await readFile(new URL("totals.wasm", import.meta.url)), { replace: true });
await events.append({ Orders: 0, Revenue: 0 });

/** A shop that sells something every few seconds. Replace it with what you want to count. */
async function sell(city: string): Promise<never> {
  const sales = ursula.stream<Record<string, number>>("shop/events");
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, Math.random() * 5_000));
    const price = Math.ceil(Math.random() * 50);
    await sales.append({ Orders: 1, Revenue: price, [`Orders in ${city}`]: 1 });
  }
}
for (const city of ["Lima", "Nairobi", "Osaka", "Oslo"]) sell(city);

await servePage("dashboard", 8003, server);
