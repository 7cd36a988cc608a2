/** What the other tests of this folder expect of their network. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import { LARGE_PACKETS } from "../network.ts";
import { networkTest } from "../network_case.ts";

networkTest(import.meta, "machines have no way out, and their own files", async (network) => {
  const [one, other] = [await network.add(), await network.add()];
  for (const machine of [network.local, one, other]) {
    assert.match(await machine.run("ip", "route"), /^198\.18\.0\.0\/24 .*\n$/);
  }
  const path = await Deno.makeTempFile();
  await one.replaceFile(path, "replaced");
  assert.equal(await one.run("cat", path), "replaced");
  assert.equal(await other.run("cat", path), "");
  assert.equal(await Deno.readTextFile(path), "");
});

networkTest(import.meta, "drop() sees packets of at most the MTU", async (network) => {
  const { local } = network, sender = await network.add(), bytes = 100_000;
  using listener = Deno.listen({ hostname: local.address, port: 0 });
  const oversized = await local.drop("ip length > 1500");
  const large = await local.drop(LARGE_PACKETS);
  const target = `/dev/tcp/${local.address}/${listener.addr.port}`;
  const sent = sender.run("bash", "-c", `head -c ${bytes} /dev/zero > ${target}`);
  const received = new Response((await listener.accept()).readable).bytes();
  await eventually(async () => await large.packets() > 0, "large packets are dropped");
  await large.remove();
  await sent;
  assert.equal((await received).length, bytes);
  assert.equal(await oversized.packets(), 0);
});
