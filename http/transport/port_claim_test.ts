import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import { claimPort } from "./port_claim.ts";

function freeAddress(): { hostname: string; port: number } {
  using probe = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  return { hostname: "127.0.0.1", port: probe.addr.port };
}

Deno.test("claimPort() refuses a server that starts while another one is about to listen", async () => {
  const address = freeAddress(), listen = () => Deno.listen({ ...address, reusePort: true });
  let second: Promise<unknown> = Promise.resolve();
  using _first = await claimPort(address, async () => {
    second = claimPort(address, () => Promise.resolve(listen().close()));
    await setTimeout(100);
    return listen();
  });
  await assert.rejects(second, { code: "in_use" });
});

Deno.test("claimPort() listens although another program has the UDP port", async () => {
  const address = freeAddress(), other = createSocket("udp4");
  await once(other.bind(address.port, address.hostname), "listening");
  assert.equal(await claimPort(address, () => Promise.resolve("listening")), "listening");
  await once(other.close(), "close");
});
