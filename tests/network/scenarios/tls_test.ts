/** With TLS between nodes, a wrong MTU can already stop the handshake. */

import assert from "node:assert/strict";
import { send } from "../../cluster/send.ts";
import { certify, makeAuthority, writeCertified } from "../../fixtures/certificates.ts";
import { eventually } from "../../http/expect.ts";
import { RawConnection, request } from "../../http/raw.ts";
import { ELECTION_MS_MAX, NetworkCluster } from "../cluster.ts";
import { NameServer } from "../name_server.ts";
import { networkTest } from "../network_case.ts";
import type { NetworkNode } from "../node.ts";

/** The certificates of tests are short, so their handshake would fit through a usual black hole. */
const CERTIFICATE_PACKETS = "ip length > 576";
/** Enough new connections to reach each shard of a node. */
const CHECKS = 20;

networkTest(
  import.meta,
  "with TLS, all shards of a node behind an MTU black hole are unready, also idle ones",
  async (network) => {
    const folder = await Deno.makeTempDir();
    await using stack = new AsyncDisposableStack();
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const peerName = (id: number) => `node-${id}.test`;
    const args = await tlsFlags(folder, [1, 2, 3].map(peerName));
    const dns = await NameServer.start(network);
    const cluster = await NetworkCluster.prepare(network, { args, cores: 2, peerName });
    for (const { id, machine } of cluster.nodes) {
      dns.addresses.set(peerName(id), machine.address);
      await machine.replaceFile("/etc/resolv.conf", dns.resolvConf);
    }
    await cluster.run(async () => {
      const victim = cluster.node(1), { url } = cluster.node(2);
      const stream = `${url}/v1/stream/large`;
      await eventually(async () => (await send(stream, "PUT")).status < 300, "a stream exists");
      await cluster.isolate(victim, CERTIFICATE_PACKETS);
      // Only the shard of this stream has large messages.
      const append = () => fetch(stream, { method: "POST", body: new Uint8Array(4_000) });
      await (await append()).body?.cancel();
      await eventually(() => isNeverReady(victim), "no shard is ready", ELECTION_MS_MAX);
      const blamesMtu = async () => {
        const { sentence } = await (await fetch(`${url}/__ursula/health`)).json();
        return /node 1 can't be reached.* MTU/.test(sentence);
      };
      await eventually(blamesMtu, "the health names the node and the cause", ELECTION_MS_MAX);
      assert.equal((await send(`${url}/readyz`, "GET")).status, 200);
    });
  },
);

async function tlsFlags(folder: string, hosts: readonly string[]): Promise<string[]> {
  const authority = await makeAuthority(), authorities = `${folder}/ca.crt`;
  await Deno.writeTextFile(authorities, authority.pem);
  const files = await writeCertified(`${folder}/node`, await certify(authority, { hosts }));
  return [
    ...["--cluster-tls-ca", authorities],
    ...["--cluster-tls-cert", files.certificate, "--cluster-tls-key", files.key],
  ];
}

async function isNeverReady({ address }: NetworkNode): Promise<boolean> {
  for (let count = 0; count < CHECKS; count++) {
    using connection = await RawConnection.open(address);
    await connection.write(request("GET", "/readyz"));
    if ((await connection.answer(ELECTION_MS_MAX))?.status !== 503) return false;
  }
  return true;
}
