import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "node:tls";
import { VirtualTime } from "../tests/client/virtual_time.ts";
import {
  type Authority,
  type CertificateOptions,
  certify,
  makeAuthority,
} from "../tests/fixtures/certificates.ts";
import { type Connection, NetworkError, type NetworkListener } from "./mod.ts";
import { type NetworkKey, TlsNetwork } from "./tls.ts";

const LOCAL = { hostname: "127.0.0.1", port: 0 };

/** A key with a certificate from one authority, which trusts the same or another one. */
async function keyOf(
  authority: Authority,
  options: CertificateOptions = {},
  believed = authority,
): Promise<NetworkKey> {
  return { ...await certify(authority, options), authorities: believed.pem };
}

/**
 * Listens during `work`. `accepted` contains the accepted connections. Time only passes with `pass`,
 * because a handshake can take longer than its limit on a busy machine.
 */
async function listening(
  key: NetworkKey,
  work: (found: {
    network: TlsNetwork;
    listener: NetworkListener;
    accepted: Connection[];
    pass: (ms: number) => Promise<void>;
    time: VirtualTime;
  }) => Promise<void>,
): Promise<void> {
  using time = new VirtualTime({ hasSockets: true });
  const pass = (ms: number) => time.until(new Promise<void>((resolve) => setTimeout(resolve, ms)));
  const network = new TlsNetwork(key);
  const accepted: Connection[] = [];
  const listener = await network.listen(LOCAL, false, (found) => accepted.push(found));
  try {
    await work({ network, listener, accepted, pass, time });
  } finally {
    for (const connection of accepted) connection.close();
    await listener.close();
  }
}

/** Connects. Returns whether this fails, and on which side. */
async function attempt(key: NetworkKey, listener: NetworkListener, accepted: Connection[]) {
  const before = accepted.length;
  let connection: Connection;
  try {
    connection = await new TlsNetwork(key).connect(listener);
  } catch (reason) {
    assert.ok(reason instanceof NetworkError && reason.code === "untrusted", String(reason));
    return `refused here: ${reason.message}`;
  }
  let isOver = false;
  const end = () => isOver = true;
  const over = connection.read(new Uint8Array(1)).then(end, end);
  try {
    await connection.write(Uint8Array.of(1));
  } catch {
    // The other side may have closed the connection already.
  }
  while (!isOver && accepted.length === before) await pause(5);
  connection.close();
  await over;
  return accepted.length > before ? "in" : "refused";
}

Deno.test("TlsNetwork says what is wrong with the certificate of a node that it connects to", async () => {
  const [ours, theirs] = [await makeAuthority(), await makeAuthority("another authority")];
  const rows: [NetworkKey, RegExp][] = [
    [await keyOf(ours, { hours: [-2, -1] }), /its certificate expired on /],
    [await keyOf(ours, { hours: [1, 2] }), /its certificate is only valid from /],
    [await keyOf(theirs, {}, ours), /its certificate is not signed by an authority/],
  ];
  for (const [key, problem] of rows) {
    await listening(key, async ({ listener, accepted }) => {
      assert.match(await attempt(await keyOf(ours), listener, accepted), problem);
    });
  }
});

Deno.test("TlsNetwork only accepts certificates of its authority", async () => {
  const [ours, theirs] = [await makeAuthority(), await makeAuthority("another authority")];
  await listening(await keyOf(ours), async ({ listener, accepted }) => {
    const rows: [string, NetworkKey, RegExp][] = [
      ["good", await keyOf(ours), /^in$/],
      ["of another authority", await keyOf(theirs, {}, ours), /^refused$/],
      ["expired", await keyOf(ours, { hours: [-2, -1] }), /^refused$/],
      ["not valid yet", await keyOf(ours, { hours: [1, 2] }), /^refused$/],
      ["of a server alone", await keyOf(ours, { uses: ["server"] }), /^refused$/],
      ["who believes others", await keyOf(ours, {}, theirs), /^refused here: .*certificate/],
    ];
    for (const [label, key, outcome] of rows) {
      assert.match(await attempt(key, listener, accepted), outcome, label);
    }
  });
});

Deno.test("TlsNetwork.connect() refuses a listener whose certificate is for another host", async () => {
  const authority = await makeAuthority();
  const key = await keyOf(authority);
  await listening(await keyOf(authority, { hosts: ["elsewhere"] }), async ({ listener }) => {
    await assert.rejects(new TlsNetwork(key).connect(listener), /does not match/);
  });
  await listening(await keyOf(authority, { uses: ["client"] }), async ({ listener }) => {
    await assert.rejects(new TlsNetwork(key).connect(listener), NetworkError);
  });
});

Deno.test("TlsNetwork refuses clients without a certificate or with an old TLS version", async () => {
  const authority = await makeAuthority();
  const key = await keyOf(authority);
  const { certificate: cert } = key;
  const rows = [{}, { cert, key: key.key, maxVersion: "TLSv1.2" as const }];
  await listening(key, async ({ listener, accepted }) => {
    for (const options of rows) {
      const socket = connect({
        host: "127.0.0.1",
        port: listener.port,
        ca: authority.pem,
        ...options,
      });
      const { promise, resolve } = Promise.withResolvers<Error>();
      socket.once("error", resolve);
      assert.match((await promise).message, /alert/);
      socket.destroy();
    }
    assert.equal(accepted.length, 0);
  });
});

Deno.test("vouchesFor() checks the hosts in the other end's certificate", async () => {
  const authority = await makeAuthority();
  await listening(await keyOf(authority), async ({ listener, accepted }) => {
    const key = await keyOf(authority, { hosts: ["node-2.example", "10.0.0.2"] });
    assert.equal(await attempt(key, listener, accepted), "in");
    const vouches = ["node-2.example", "10.0.0.2", "node-1.example", "10.0.0.1", "127.0.0.1"]
      .map((host) => accepted[0]?.vouchesFor?.(host));
    assert.deepEqual(vouches, [true, true, false, false, false]);
  });
});

Deno.test("renew() only affects new connections", async () => {
  const [before, after] = [await makeAuthority(), await makeAuthority("the next authority")];
  await listening(await keyOf(before), async ({ network, listener, accepted }) => {
    const standing = await new TlsNetwork(await keyOf(before)).connect(listener);
    while (accepted.length === 0) await pause(5);
    network.renew(await keyOf(after));
    assert.match(await attempt(await keyOf(before), listener, accepted), /^refused/);
    assert.equal(await attempt(await keyOf(after), listener, accepted), "in");
    await standing.write(Uint8Array.of(7));
    const into = new Uint8Array(1);
    assert.equal(await accepted[0]?.read(into), 1);
    assert.equal(into[0], 7);
    standing.close();
  });
});

Deno.test("TlsNetwork limits connections without a handshake, and closes them after 3 s", async () => {
  const authority = await makeAuthority();
  await listening(await keyOf(authority), async ({ listener, accepted, pass, time }) => {
    const address = { hostname: "127.0.0.1", port: listener.port };
    const rubbish = crypto.getRandomValues(new Uint8Array(4_096));
    for (let length = 1; length < rubbish.length; length *= 2) {
      const connection = await Deno.connect(address);
      await connection.write(rubbish.subarray(-length));
      // The listener may wait for more bytes.
      let isOver = false;
      const passing = (async () => {
        while (!isOver) await pass(1_000);
      })();
      while (await connection.read(new Uint8Array(64)).catch(() => null) !== null) {
        /* an alert */
      }
      isOver = true;
      await passing;
      connection.close();
    }
    while (time.pending > 0) await pass(1_000);
    let ended = 0;
    const ends = Array.from({ length: 100 }, async () => {
      const connection = await Deno.connect(address);
      await connection.read(new Uint8Array(1)).catch(() => null);
      connection.close();
      ended++;
    });
    // Each connection that stays has a timer.
    while (ended + time.pending < 100) await pause(5);
    await pass(2_900);
    assert.equal(ended, 36, `${ended} of 100 were sent away at once`);
    await pass(100);
    await Promise.all(ends);
    assert.equal(await attempt(await keyOf(authority), listener, accepted), "in");
  });
});

Deno.test("connect() fails if the other end doesn't finish the handshake", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const accepted = listener.accept();
  const network = new TlsNetwork(await keyOf(await makeAuthority()));
  const { port } = listener.addr as Deno.NetAddr;
  const startMs = performance.now();
  let handshakes = 0;
  await assert.rejects(
    network.connect({ hostname: "127.0.0.1", port }, { onTlsHandshake: () => handshakes++ }),
    /TLS handshake timed out/,
  );
  assert.equal(handshakes, 1);
  assert.ok(performance.now() - startMs < 30_000);
  (await accepted).close();
  listener.close();
});
