import assert from "node:assert/strict";
import type { ReadRequest } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { PEER_PROTOCOL_VERSION, type PeerInfo } from "../../peer/mod.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { decodeQuestion } from "../rpc/call_codec.ts";
import { encodeValue } from "../rpc/sent_values.ts";
import { RemoteGroups } from "./groups.ts";
import { Replicas, type ReplicasOptions } from "./replicas.ts";

const NOT_FOUND = { refused: "stream_not_found" };

/**
 * Nodes 2 and 3 have a replica of each group.
 *
 * @param lost what node 2 says to the first read, when it has just lost its replica; undefined if it
 * doesn't answer
 */
function given(...lost: [answer?: object]) {
  const clock = new SimClock();
  /** Nodes that got a read, and how many reads were in progress at most. */
  const asked: number[] = [];
  /** For each read, whether it only asked for the plan. */
  const omitted: boolean[] = [];
  const load = { now: 0, most: 0 };
  const peers: ReplicasOptions["peers"] = {
    nodes: [2, 3],
    peer: () => ({ protocol: PEER_PROTOCOL_VERSION }) as PeerInfo, // the only part that is used
    async call(node, _kind, parts) {
      const { question, fields } = decodeQuestion(joined(parts), 4);
      load.most = Math.max(load.most, question === "read" ? ++load.now : 0);
      await pause(clock, node);
      if (question === "place") {
        const serves = node === 3 || lost.length === 0 || asked.length === 0;
        return encodeValue({ serves, leads: serves && node === 2 });
      }
      asked.push(node);
      assert.ok(!("room" in (fields as object)), "it isn't part of the peer protocol");
      omitted.push((fields as ReadRequest).omitBytes === true);
      load.now--;
      const result = node === 2 && lost.length > 0 ? lost[0] : NOT_FOUND;
      return result ? encodeValue(result) : { failed: "unanswered" };
    },
  };
  const log = (line: string) => assert.fail(line);
  const nodesOf = () => undefined;
  const groups = new RemoteGroups({
    replicas: new Replicas({ peers, clock, zone: "", nodesOf, log }),
    peers,
    clock,
    random: new SimRandom(1),
    log,
  });
  const read = (more: Partial<ReadRequest> = {}) =>
    groups.read(0, { key: "demo/a", from: "now", maxBytes: 8 << 20, touch: false, ...more });
  return { clock, groups, asked, omitted, load, read };
}

Deno.test("a node answers any number of reads, but only some large ones at the same time", async () => {
  const { clock, load, read } = given();
  // Reads of the newest messages ask for all of their bytes at once.
  const last = { messages: 1 };
  const reads = Array.from({ length: 50 }, (_, at) => read({ key: `demo/${at}`, last }));
  for (const result of await clock.until(Promise.all(reads), 10_000)) {
    assert.deepEqual(result, NOT_FOUND);
  }
  assert.equal(load.most, 6, "48 MiB");
});

Deno.test("a node is only asked for plans if it is busy, or the caller has no room", async () => {
  const { clock, omitted, read } = given();
  const room = { bytes: 16 << 20, queuedSources: [] };
  const last = { messages: 1 };
  await clock.until(
    Promise.all(Array.from({ length: 7 }, (_, at) => read({ key: `demo/${at}`, last, room }))),
  );
  assert.deepEqual(omitted.splice(0), [...Array(6).fill(false), true], "48 MiB");
  await clock.until(read({ last, room: { ...room, bytes: 1 << 20 } }));
  await clock.until(read({ last, room: { ...room, queuedSources: ["store"] } }));
  await clock.until(read({ last, room: { ...room, queuedSources: ["node 2"] } }));
  assert.deepEqual(omitted, [true, false, true]);
});

Deno.test("the next attempt asks another node if one has no replica any more, or doesn't answer", async () => {
  for (const result of [undefined, { unavailable: "not_leader" }, { unavailable: "stopping" }]) {
    const { clock, asked, read } = given(result);
    assert.deepEqual(await clock.until(read({ maxBytes: 1 })), { unavailable: "no_leader" });
    assert.deepEqual(await clock.until(read({ maxBytes: 1 })), NOT_FOUND);
    assert.deepEqual(asked, [2, 3]);
  }
});

Deno.test("reads end when the node stops", async () => {
  const { clock, groups, read } = given();
  groups.close();
  assert.deepEqual(await clock.until(read()), { unavailable: "no_leader" });
});
