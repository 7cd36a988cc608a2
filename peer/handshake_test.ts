import * as fc from "fast-check";
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Connection } from "../io/mod.ts";
import { COMMAND_VERSION, COMMAND_VERSION_MIN } from "../stream/mod.ts";
import { SimNetwork } from "../tests/sim/network.ts";
import { PEER_PROTOCOL_VERSION } from "./bounds.ts";
import { PROTOCOLS, Refusal } from "./compatibility.ts";
import {
  CHALLENGE_BYTES,
  decodeHello,
  dial,
  encodeHello,
  HELLO_HEADER_BYTES,
  makeChallenge,
  processOf,
  proofOf,
  readHelloHeader,
  sameProof,
} from "./handshake.ts";
import type { Versions } from "./types.ts";
import { bytesOf, PORT, selfOf, type TestPlaneOptions, TestPlanes } from "./testing/planes_test.ts";

const ADDRESS = { hostname: SimNetwork.hostname(2), port: PORT };

/** Starts two planes that don't match. Returns what each logs, without lines about connecting. */
async function mismatch(one: TestPlaneOptions, two: TestPlaneOptions): Promise<[string, string]> {
  const planes = new TestPlanes();
  const first = await planes.start(1, one);
  const second = await planes.start(2, two);
  await planes.run(30_000);
  assert.deepEqual([first.plane.peer(2), second.plane.peer(1)], [undefined, undefined]);
  const told = [first, second].map(({ lines }) =>
    lines.filter((line) => !line.includes("can't be reached"))
  );
  // Each reason is logged once, but both nodes can notice it on connections in both directions.
  for (const lines of told) {
    assert.ok(lines.length >= 1 && lines.length <= 2, lines.join("\n"));
  }
  return [told[0]?.join("\n") ?? "", told[1]?.join("\n") ?? ""];
}

Deno.test("both nodes log the reason when they belong to different clusters", async () => {
  const rows: [TestPlaneOptions, TestPlaneOptions, RegExp, RegExp][] = [
    [
      { clusterId: "a" },
      { clusterId: "b" },
      /cluster "b", but this node belongs to "a"/,
      /cluster "a", but this node belongs to "b"/,
    ],
    [
      { formationId: "a" },
      { formationId: "b" },
      /formation is "b", the one of this node is "a"/,
      /formation is "a", the one of this node is "b"/,
    ],
    [
      { groupCount: 64 },
      { groupCount: 16 },
      /has 16 Raft groups, but this node has 64/,
      /has 64 Raft groups, but this node has 16/,
    ],
    [
      { commandVersions: { min: 1, max: 2 } },
      { commandVersions: { min: 3, max: 4 } },
      /uses command version 3, but this node only supports versions 1 to 2; upgrade this node/,
      /can't read .* command versions 1 to 2, but the cluster uses version 3; upgrade that node/,
    ],
    [
      { commandVersions: { min: COMMAND_VERSION_MIN, max: COMMAND_VERSION } },
      { commandVersions: { min: 1, max: COMMAND_VERSION_MIN - 1 } },
      /supports command versions 1 to \d+, but this node needs version \d+; stop all nodes .*, or roll/,
      /uses command version \d+, but this node only supports .*; upgrade this node/,
    ],
    [
      { protocols: { min: 3, max: 4 } },
      { protocols: { min: 5, max: 6 } },
      /speaks versions? 5.* of the peer protocol, but .* versions 3 to 4; upgrade this node/,
      /speaks versions 3 to 4 of the peer protocol, but .* versions 5 to 6; stop all nodes/,
    ],
    [
      {},
      { protocols: { min: 3, max: 16 } },
      /speaks versions 3 to 16 .* version 17; stop all nodes .*, or roll this node back, and first upgrade them all to 0\.13\.0, .* finish that upgrade$/,
      /speaks version 17 of the peer protocol, but .* versions 3 to 16; upgrade this node/,
    ],
    [
      { coldStore: "own" },
      { coldStore: "shared-1a2b" },
      /uses the cold store "shared-1a2b", but this node uses "own"/,
      /uses the cold store "own", but this node uses "shared-1a2b"/,
    ],
    [{ secret: "a" }, {}, /has no cluster secret, but this node has one/, /has a cluster secret/],
    [
      { secret: "a" },
      { secret: "b" },
      /has another cluster secret/,
      /has another cluster secret/,
    ],
    [
      { nodes: [1, 2] },
      { nodes: [2, 3] },
      /rejects this node/,
      /is node 1, which is not in the list of nodes/,
    ],
  ];
  for (const [one, two, first, second] of rows) {
    const [said, answered] = await mismatch(one, two).catch((error) => {
      throw new Error(`${JSON.stringify([one, two])}: ${error.message}`);
    });
    assert.match(said, first);
    assert.match(answered, second);
  }
});

Deno.test("nodes connect if only one has a formation, and their command versions overlap", async () => {
  const planes = new TestPlanes();
  const one = await planes.start(1, { formationId: "", commandVersions: { min: 1, max: 3 } });
  const two = await planes.start(2, { commandVersions: { min: 3, max: 5 } });
  await planes.run(1_000);
  assert.equal(two.plane.peer(1)?.formationId, "");
  assert.deepEqual(one.plane.peer(2)?.commandVersions, { min: 3, max: 5 });
});

Deno.test("nodes use the newest protocol version that both support", async () => {
  const rows: [Versions | undefined, Versions | undefined, number][] = [
    [undefined, undefined, PEER_PROTOCOL_VERSION],
    [undefined, { min: 3, max: 17 }, 17], // 0.11.0
    [{ min: 3, max: 3 }, { min: 3, max: 4 }, 3],
    [{ min: 3, max: 4 }, { min: 3, max: 4 }, 4],
    [{ min: 3, max: 4 }, { min: 4, max: 5 }, 4],
    [{ min: 4, max: 700 }, { min: 300, max: 900 }, 700],
  ];
  for (const [first, second, protocol] of rows) {
    const planes = new TestPlanes();
    const one = await planes.start(1, first && { protocols: first });
    const two = await planes.start(2, second && { protocols: second });
    await planes.run(500);
    const used = [one.plane.peer(2), two.plane.peer(1)].map((peer) => peer?.protocol);
    assert.deepEqual(used, [protocol, protocol], JSON.stringify([first, second]));
    assert.deepEqual([...one.lines, ...two.lines].filter((line) => line.includes("reject")), []);
  }
});

Deno.test("a mismatch ends when the peer restarts with other settings, and a new one is logged again", async () => {
  const planes = new TestPlanes();
  const one = await planes.start(1);
  for (const clusterId of ["other", "test", "other"]) {
    await planes.start(2, { clusterId });
    await planes.run(1_500);
    assert.equal(one.plane.peer(2) !== undefined, clusterId === "test");
    planes.network.kill(2);
    await planes.run(100);
  }
  assert.ok(one.lines.filter((line) => line.includes('cluster "other"')).length >= 2);
});

Deno.test("a node refuses another one than it expects at an address", async () => {
  const planes = new TestPlanes();
  const one = await planes.start(1, { nodes: [1, 2, 3] });
  // Node 3, or node 1 itself, runs at the address of node 2.
  await planes.start(2, { nodeId: 3, nodes: [1, 2, 3] });
  await planes.run(2_000);
  assert.equal(one.plane.peer(2), undefined);
  assert.ok(one.lines.some((line) => /node 2 at .* says that it is node 3/.test(line)));
  planes.network.kill(2);
  await planes.start(2, { nodeId: 1, nodes: [1, 2, 3] });
  await planes.run(2_000);
  assert.equal(one.plane.peer(2), undefined);
});

/** Connects to node 2 from node 9, which isn't in the cluster. */
async function stranger(planes: TestPlanes): Promise<Connection> {
  return await planes.clock.until(planes.network.of(9).connect(ADDRESS));
}

/** Reads until the connection ends. Returns the number of bytes. */
async function rest(connection: Connection): Promise<number> {
  const into = new Uint8Array(1_000);
  let sum = 0;
  for (;;) {
    const count = await connection.read(into).catch(() => 0);
    if (count === 0) return sum;
    sum += count;
  }
}

Deno.test("a client that doesn't complete its hello is disconnected after 2 s", async () => {
  const hello = encodeHello({
    ...selfOf(1),
    challenge: new Uint8Array(32),
    secret: false,
    wallMs: 0,
  });
  for (const length of [0, 1, HELLO_HEADER_BYTES, HELLO_HEADER_BYTES + 5, hello.length]) {
    const planes = new TestPlanes();
    const two = await planes.start(2);
    const connection = await stranger(planes);
    const startMs = planes.clock.monotonicMs();
    if (length > 0) await connection.write(hello.slice(0, length));
    const sum = await planes.clock.until(rest(connection));
    const tookMs = planes.clock.monotonicMs() - startMs;
    assert.ok(tookMs > 1_900 && tookMs < 2_100, `${tookMs} ms`);
    // A node sends nothing before it has received a hello.
    assert.equal(sum > 0, length === hello.length);
    assert.deepEqual(two.lines.filter((line) => line.includes("rejected a connection")), []);
  }
});

Deno.test("a client that sends anything else is disconnected at once, and logged once", async () => {
  const planes = new TestPlanes();
  const two = await planes.start(2);
  for (let count = 0; count < 200; count++) {
    const connection = await stranger(planes);
    const startMs = planes.clock.monotonicMs();
    await connection.write(planes.random.bytes(HELLO_HEADER_BYTES + planes.random.below(5_000)));
    assert.equal(await planes.clock.until(rest(connection)), 0);
    assert.ok(planes.clock.monotonicMs() - startMs < 100);
  }
  assert.equal(two.lines.filter((line) => line.includes("rejected a connection")).length, 1);
  await planes.run(10);
  assert.equal(planes.network.connectionsOf(2), 0);
});

Deno.test("a hello is refused if it is too long or has another version", async () => {
  const hello = encodeHello({
    ...selfOf(1),
    challenge: new Uint8Array(32),
    secret: false,
    wallMs: 0,
  });
  const rows: [at: number, value: number, said: string][] = [
    [
      8,
      99,
      `speaks version 99 of the peer protocol, but this node speaks version ${PROTOCOLS.max}; ` +
      "upgrade this node (you can't skip releases while the cluster runs)",
    ],
    [11, 255, "sent a handshake message that is too long"],
    [10, hello.length - HELLO_HEADER_BYTES - 1, "sent a malformed handshake message"],
  ];
  for (const [at, value, said] of rows) {
    const planes = new TestPlanes();
    const two = await planes.start(2);
    const connection = await stranger(planes);
    await connection.write(hello.with(at, value));
    // Nodes with other versions get a hello, so that they can log the reason.
    const heard = await planes.clock.until(rest(connection));
    assert.equal(heard > 0, at === 8, said);
    const line = `rejected a connection from ${SimNetwork.hostname(9)}`;
    assert.ok(two.lines.some((told) => told.startsWith(line) && told.endsWith(said)), said);
  }
});

Deno.test("the number of clients without a handshake is limited, and peers can connect afterwards", async () => {
  const planes = new TestPlanes();
  const two = await planes.start(2);
  const network = planes.network.of(9);
  const all = Promise.all(Array.from({ length: 100 }, () => network.connect(ADDRESS)));
  const connections = await planes.clock.until(all);
  await planes.run(20);
  assert.equal(planes.network.connectionsOf(2), 64);
  assert.equal(two.lines.filter((line) => line.includes("too many connections")).length, 1);
  const one = await planes.start(1);
  await planes.run(1_000);
  assert.equal(one.plane.peer(2), undefined);
  await planes.run(3_000);
  assert.equal(one.plane.peer(2)?.nodeId, 2);
  for (const connection of connections) connection.close();
});

Deno.test("a peer that violates the protocol is disconnected", async () => {
  const planes = new TestPlanes();
  const two = await planes.start(2);
  const network = planes.network.of(1);
  const { clock, random } = planes;
  let told = 0;
  for (let count = 0; count < 300; count++) {
    const connection = await clock.until(network.connect(ADDRESS));
    const setup = {
      self: selfOf(1),
      secret: undefined,
      clock,
      random,
      processId: "0123456789abcdef",
      expects: () => undefined,
    };
    await clock.until(dial(connection, setup));
    const bytes = random.bytes(10 + random.below(300));
    // Valid lengths, so that later bytes are read, too.
    if (random.chance(0.8)) bytes.set([random.below(20), 0, 0, 0, random.below(9)]);
    await connection.write(bytes);
    const over = rest(connection);
    await planes.run(50);
    connection.close();
    await clock.until(over);
    await planes.run(10);
    told = two.lines.filter((line) => line.includes("is closed: it ")).length;
  }
  assert.ok(told > 100, `${told}`);
  assert.equal(planes.network.connectionsOf(2), 0);
});

Deno.test("a peer that announces a message that is too long is disconnected before memory is allocated", async () => {
  const rows: [frame: number[], said: string][] = [
    [[1, 0, 4, 0, 4, 0, 0, 0, 0, 0], "it sent a frame that is too long"],
    [[255, 255, 255, 255, 4, 0, 0, 0, 0, 0], "it sent a frame that is too long"],
    [[4, 0, 0, 0, 0x84, 0, 0, 0, 0, 0, 1, 0, 64, 3], "it sent a message that is too long"],
    [[4, 0, 0, 0, 0x84, 0, 0, 0, 0, 0, 0, 0, 0, 0], "it sent the parts of a message out of order"],
    [[1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 7], "it sent the parts of a message out of order"],
    [
      [0, 0, 0, 0, 6, 0, 1, 0, 0, 0],
      "it sent a message type that only the accepting side may send",
    ],
    [[0, 0, 0, 0, 0, 0, 0, 0, 0, 0], "it sent a frame of an unknown type"],
    [[1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0], "it sent a malformed ping"],
    [[1, 0, 0, 0, 2, 0, 0, 0, 0, 0, 10], "it sent a malformed formation id"],
    [[0, 0, 0, 0, 3, 0, 255, 255, 255, 255], "it acknowledged more data than it received"],
  ];
  for (const [frame, said] of rows) {
    const planes = new TestPlanes();
    const two = await planes.start(2);
    const { clock, random } = planes;
    const connection = await clock.until(planes.network.of(1).connect(ADDRESS));
    const setup = {
      self: selfOf(1),
      secret: undefined,
      clock,
      random,
      processId: "0123456789abcdef",
      expects: () => undefined,
    };
    await clock.until(dial(connection, setup));
    await connection.write(new Uint8Array(frame));
    await clock.until(rest(connection));
    assert.equal(two.lines.at(-1), `the connection from node 1 is closed: ${said}`);
  }
});

Deno.test("proofOf() is only valid once, for one side, and with the secret", () => {
  const [secret, one, two] = [bytesOf("secret"), bytesOf("one says"), bytesOf("two says")];
  const proof = proofOf(secret, "dialled", one, two);
  assert.equal(proof.length, 32);
  assert.ok(sameProof(proof, proofOf(bytesOf("secret"), "dialled", one, two)));
  const others = [
    proofOf(secret, "accepted", one, two),
    proofOf(secret, "dialled", two, one),
    proofOf(secret, "dialled", one, bytesOf("two says another challenge")),
    proofOf(bytesOf("Secret"), "dialled", one, two),
    proofOf(undefined, "dialled", one, two),
    proof.subarray(1),
  ];
  for (const other of others) assert.ok(!sameProof(proof, other));
});

Deno.test("decodeHello() reads what encodeHello() writes, and refuses anything else", async () => {
  const hello = {
    ...selfOf(7, { formationId: "", commandVersions: { min: 2, max: 70_000 } }),
    challenge: new Uint8Array(32).fill(9),
    secret: true,
    wallMs: 1_767_225_600_000.5,
  };
  const bytes = encodeHello(hello);
  const length = readHelloHeader(bytes.subarray(0, HELLO_HEADER_BYTES));
  assert.equal(length, bytes.length - HELLO_HEADER_BYTES);
  const body = bytes.slice(HELLO_HEADER_BYTES);
  assert.deepEqual(decodeHello(body), hello);
  for (let cut = 0; cut < body.length; cut++) {
    assert.throws(() => decodeHello(body.slice(0, cut)), Refusal);
  }
  assert.throws(() => decodeHello(new Uint8Array([...body, 0])), Refusal);
  // Data from unknown clients must not contain line breaks or control sequences for the log.
  assert.throws(() => decodeHello(body.with(body.length - 1, 10)), Refusal);
  assert.throws(() => decodeHello(body.with(body.length - 1, 0x9b)), Refusal);
  assert.throws(() => encodeHello({ ...hello, clusterId: "a".repeat(129) }), RangeError);
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 1_024 }), (rubbish) => {
    try {
      decodeHello(rubbish);
    } catch (error) {
      assert.ok(error instanceof Refusal);
    }
  }));
});

/** Versions of a release that only supports one. */
const ONLY_3: Versions = { min: 3, max: 3 };

Deno.test("processOf() reads the process from a challenge", () => {
  const fresh = crypto.getRandomValues(new Uint8Array(CHALLENGE_BYTES));
  const challenge = makeChallenge(fresh, "00ff8001deadbeef", ONLY_3);
  assert.equal(challenge.length, 32, "the length that every version sends");
  assert.deepEqual(challenge.subarray(0, 16), fresh.subarray(0, 16));
  assert.equal(processOf(challenge), "00ff8001deadbeef");
  const protocols = { min: 3, max: 4 };
  const newer = makeChallenge(fresh, "00ff8001deadbeef", protocols);
  assert.equal(processOf(newer), "00ff8001deadbeef", "whatever else it says");
  const hello = encodeHello({
    ...selfOf(1),
    protocols,
    challenge: newer,
    secret: false,
    wallMs: 0,
  });
  assert.equal(hello[8], 3, "the header has the oldest version");
});

Deno.test("the format of a hello and a proof never changes", () => {
  const hello = encodeHello({
    ...selfOf(7, { formationId: "f", commandVersions: { min: 2, max: 70_000 } }),
    protocols: ONLY_3,
    challenge: makeChallenge(new Uint8Array(32).fill(7), "00ff8001deadbeef", ONLY_3),
    secret: true,
    wallMs: 1_767_225_600_000.5,
  });
  assert.equal(
    Buffer.from(hello).toString("hex"),
    "555253554c41505003004c000707070707070707070707070707070700ff8001deadbeefd1c567ca190929020107" +
      "000000400000000200000070110100000880aa6db77942047465737401660773746f72652d37036f776e",
  );
  assert.equal(
    Buffer.from(proofOf(bytesOf("secret"), "dialled", hello, hello)).toString("hex"),
    "88e7b33f4e27985dc838fec33e2f1af5b889911c06cbc9f1b2a497538c575fa1",
  );
});
