/** Checks that the client recovers when all of its connections fall silent after a burst. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import process from "node:process";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../eventually.ts";

/** More connections than an append has attempts. */
const BURST = 30;
const READER_MS_MAX = 45_000;

const url = new URL(process.argv[2] ?? "");
const serverPort = Number(url.port);
let outages = 0, connections = 0;
const firewall = createServer((near) => {
  connections++;
  const far = connect(serverPort, url.hostname), known = outages;
  for (const [from, to] of [[near, far], [far, near]] as const) {
    from.on("error", () => {})
      .on("data", (bytes) => known === outages && to.write(bytes))
      .on("close", () => known === outages && to.destroy());
  }
});
await once(firewall.listen(0, "127.0.0.1"), "listening");
url.port = String((firewall.address() as AddressInfo).port);

const name = `shop/${crypto.randomUUID()}`;
const orders = new Ursula(url).stream(name);
await orders.create();
const read: unknown[] = [];
void (async () => {
  for await (const order of orders.open()) read.push(order);
})();
await orders.append("first");
await eventually(() => read.length > 0);
const unbatched = new Ursula(url, { collect: false });
await Promise.all(Array.from({ length: BURST }, (_, n) => unbatched.stream(name + n).create()));
assert.ok(connections >= BURST / 2, `${connections} connections`);

outages++;
await Promise.all([
  orders.append("second"),
  orders.info(),
  eventually(() => read.length > 1, "the reader goes on", READER_MS_MAX),
]);
assert.deepEqual(read, ["first", "second"]);
process.exit();
