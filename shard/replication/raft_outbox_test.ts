import assert from "node:assert/strict";
import { type RaftMessage, readMessage, splitBatch } from "../../group/mod.ts";
import type { PeerInfo } from "../../peer/mod.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import type { Peers } from "../rpc/peers.ts";
import { RaftOutbox } from "./raft_outbox.ts";

const ABOUT = { from: "1.a", to: "2.a", term: 1 } as const;
const HEARTBEAT: RaftMessage = { ...ABOUT, type: "heartbeat", round: 1, sentMs: 0, commit: 0 };
const APPEND: RaftMessage = {
  ...ABOUT,
  type: "append",
  prevIndex: 0,
  prevTerm: 0,
  entries: [],
  commit: 0,
};
const HAND_OVER: RaftMessage = { ...ABOUT, type: "timeout_now" };

/** Node 2, whose data directory has an id. */
function given() {
  const sent: string[] = [];
  const state: { storeId?: string } = { storeId: "a" };
  const peers = {
    peer: () => state.storeId && { nodeId: 2, storeId: state.storeId } as PeerInfo, // the used parts
    send(nodeId: number, priority: string, _kind: number, parts: readonly Uint8Array[]) {
      const types = splitBatch(joined(parts)).map((item) =>
        `${item.group} ${readMessage(item, "1.a", "2.a").type}`
      );
      sent.push(`${nodeId} ${priority}: ${types.join(", ")}`);
      return true;
    },
  } as unknown as Peers; // the only parts that are used
  return { outbox: new RaftOutbox(peers), sent, state };
}

Deno.test("each turn sends one message per priority, in which those of a group keep their order", () => {
  const { outbox, sent } = given();
  for (const group of [0, 1]) {
    for (const message of [APPEND, HEARTBEAT, HAND_OVER]) outbox.add(group, message);
  }
  assert.deepEqual(sent, []);
  outbox.flush();
  assert.deepEqual(sent, [
    "2 control: 0 heartbeat, 1 heartbeat",
    "2 bulk: 0 append, 0 timeout_now, 1 append, 1 timeout_now",
  ]);
  outbox.flush();
  assert.equal(sent.length, 2);
});

Deno.test("a node that has lost its data gets no messages for its old data", () => {
  const { outbox, sent, state } = given();
  for (const storeId of ["b", undefined]) {
    Object.assign(state, { storeId });
    outbox.add(0, HEARTBEAT);
    outbox.add(0, APPEND);
    outbox.flush();
  }
  assert.deepEqual(sent, []);
  state.storeId = "a";
  outbox.add(0, HEARTBEAT);
  outbox.flush();
  assert.deepEqual(sent, ["2 control: 0 heartbeat"]);
});
