import assert from "node:assert/strict";
import { needing } from "../tests/platform.ts";
import { closeConnections, listedUnacknowledgedBytes, unacknowledgedBytes } from "./connections.ts";

Deno.test({
  ...needing("/proc", "closeConnections() closes those from an address, and no others"),
  async fn() {
    for (const hostname of ["127.0.0.1", "::1"]) {
      const listener = Deno.listen({ hostname, port: 0 });
      const { port } = listener.addr;
      const clients = await Promise.all([1, 2].map(() => Deno.connect({ hostname, port })));
      const accepted = [await listener.accept(), await listener.accept()];
      const [stuck, other] = clients.map(({ localAddr }) => localAddr as Deno.NetAddr);
      assert.ok(stuck !== undefined && other !== undefined);
      const served = accepted.find(({ remoteAddr }) => remoteAddr.port === other.port);
      await served?.write(new Uint8Array([7]));
      assert.deepEqual(unacknowledgedBytes([other]), new Map([[other, 0]]));
      assert.equal(closeConnections([stuck, { hostname: "10.0.0.1", port: other.port }]), 1);
      assert.deepEqual(
        unacknowledgedBytes([{ hostname: "10.0.0.1", port: other.port }]),
        new Map(),
      );
      const end = clients[0]?.read(new Uint8Array(1)).catch(() => null);
      assert.equal(await end, null);
      const byte = new Uint8Array(1);
      assert.deepEqual([await clients[1]?.read(byte), byte[0]], [1, 7]);
      for (const connection of [listener, ...clients, ...accepted]) connection.close();
    }
  },
});

Deno.test({
  ...needing("/proc", "both ways to read a send queue find it for each response on a connection"),
  async fn() {
    for (const hostname of ["127.0.0.1", "::1", "::ffff:127.0.0.1"]) {
      using listener = Deno.listen({ hostname, port: 0 });
      using _client = await Deno.connect({ hostname, port: listener.addr.port });
      using served = await listener.accept();
      const written = await served.write(new Uint8Array(8 << 20));
      const remote = served.remoteAddr;
      const remotes = [remote, { ...remote }, { ...remote, hostname: "10.0.0.1" }];
      for (const read of [unacknowledgedBytes, listedUnacknowledgedBytes]) {
        const untaken = await read(remotes);
        assert.deepEqual([...untaken.keys()], remotes.slice(0, 2));
        assert.ok(untaken.values().every((bytes) => bytes > 0 && bytes <= written));
      }
    }
  },
});
