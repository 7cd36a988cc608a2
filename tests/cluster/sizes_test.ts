/**
 * Messages around the limits of single layers: of frames and messages between nodes, of live events,
 * responses and appends. What the server accepts must arrive in every way.
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { patterned } from "../cold/expectations.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { broken } from "../writers/requests.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { settled } from "./joining.ts";
import { groupOn, order } from "./operator.ts";
import { caughtUp } from "./replicas.ts";
import { append, openEvents, send } from "./send.ts";
import { simClusterTest, withoutRepeats } from "./simulation.ts";
import { isSimulated } from "./hosts.ts";
import { isLong } from "../long.ts";

const KIB = 1 << 10, MIB = 1 << 20;
/** The messages of each stream. */
const SIZES = [[1, 257 * KIB], [511 * KIB, 513 * KIB], [4 * MIB + 1, 1], [32 * MIB]];
const TYPE = { "content-type": "application/octet-stream" };
const BUCKET = "sizes";
/** A network of 400 Mbit/s, on which the largest message takes longer than an election timeout. */
const SIMULATED_BYTES_PER_SECOND = 50e6;

/** Streams with messages of all sizes, and what they contain. */
function streamsOf(phase: string) {
  // The largest message takes most of the time.
  const all = isLong || phase === "forwarded" ? SIZES : SIZES.slice(0, -1);
  return all.map((sizes) => ({
    name: `${phase}-${sizes.join("-")}`,
    messages: sizes.map((size, at) => patterned(size, at) as Uint8Array<ArrayBuffer>),
  }));
}
type Written = ReturnType<typeof streamsOf>[number];

function urlOf(node: ClusterNode, { name }: Written): string {
  return `${node.url}/v1/stream/${BUCKET}/${name}`;
}

function assertSame(bytes: Uint8Array, { name, messages }: Written, how: string): void {
  assert.ok(Buffer.concat(messages).equals(bytes), `${name} ${how}: ${bytes.length} bytes`);
}

/** Writes each message through another node. */
async function write(nodes: readonly ClusterNode[], stream: Written): Promise<void> {
  for (const [at, body] of stream.messages.entries()) {
    const node = nodes[at % nodes.length] as ClusterNode;
    await append(urlOf(node, stream), { headers: TYPE, body });
  }
}

/** The same without a producer. Returns false if the outcome of an append is unknown. */
async function writePlain(nodes: readonly ClusterNode[], stream: Written): Promise<boolean> {
  for (const [at, body] of stream.messages.entries()) {
    const node = nodes[at % nodes.length] as ClusterNode;
    const answer = await send(urlOf(node, stream), "POST", { headers: TYPE, body });
    if (answer.status === 424) return false;
    assertStatus(answer, 204);
  }
  return true;
}

async function create(node: ClusterNode, stream: Written): Promise<void> {
  assertStatus(await send(urlOf(node, stream), "PUT", { headers: TYPE }), 201);
}

/**
 * Writes a stream that the first node has to send live, with one response. On a busy machine, a
 * long message can cost the group its leader, which ends the response. Reconnecting would hide a
 * message that always ends it, so the stream is written again.
 */
async function writeLive(nodes: readonly [ClusterNode, ...ClusterNode[]], stream: Written) {
  const url = urlOf(nodes[0], stream);
  const length = stream.messages.reduce((sum, message) => sum + message.length, 0);
  for (let tries = 1;; tries++) {
    await create(nodes[0], stream);
    await using live = await openEvents(`${url}?offset=now&live=sse`);
    const isWritten = await writePlain(nodes, stream);
    const parts: Uint8Array[] = [];
    let left = length;
    while (isWritten && left > 0) {
      // The server cuts the connection if it has to end the response within an event.
      const event = await live.next().catch((reason) => void assert.ok(broken(reason), reason));
      if (event === undefined) break;
      if (event.event !== "data") continue;
      const part = Uint8Array.fromBase64(event.data);
      parts.push(part);
      left -= part.length;
    }
    if (left <= 0) return assertSame(Buffer.concat(parts), stream, "live");
    assert.ok(!isSimulated() && tries < 3, `${stream.name} ends ${left} bytes too early`);
    assertStatus(await send(url, "DELETE"), 204);
  }
}

async function read(node: ClusterNode, streams: readonly Written[], how: string): Promise<void> {
  for (const stream of streams) {
    const answer = await send(`${urlOf(node, stream)}?max_bytes=all`, "GET");
    assertStatus(answer, 200);
    assertSame(answer.bytes, stream, how);
  }
}

simClusterTest(
  "messages of all sizes arrive live, through other nodes, on nodes that were down, and from objects",
  { nodes: 4, groups: 1, args: ["--replicas", "3"] },
  async (cluster) => {
    const without = cluster.node(1 + (await settled(cluster)).indexOf(0));
    const [down, ...others] = cluster.nodes.filter((node) => node !== without) as [
      ClusterNode,
      ...ClusterNode[],
    ];
    const forwarded = streamsOf("forwarded");
    const { current_term: term } = await groupOn(down, 0);
    if (isSimulated()) cluster.limit(SIMULATED_BYTES_PER_SECOND);
    await withoutRepeats(async () => {
      for (const stream of forwarded) await writeLive([without, ...others], stream);
      await read(without, forwarded, "through another node");
    });
    if (isSimulated()) assert.equal((await groupOn(down, 0)).current_term, term, "no election");

    for (const phase of ["log", "snapshot"]) {
      await down.kill();
      const missed = streamsOf(phase);
      for (const stream of missed) {
        await create(others[0] as ClusterNode, stream);
        await write(others, stream);
      }
      for (const node of phase === "snapshot" ? others : []) {
        for (const path of [ADMIN_PATHS.snapshot(0), ADMIN_PATHS.purge(0)]) {
          assert.equal((await order(node, path)).status, 200);
        }
      }
      await down.start();
      await caughtUp(cluster.running);
      await read(down, missed, `after a catch-up from the ${phase}`);
    }

    for (const { name } of forwarded) {
      const path = ADMIN_PATHS.flushCold(BUCKET, name);
      const flush = async () => {
        const answers = await Promise.all([down, ...others].map((node) => order(node, path)));
        return answers.some(({ status }) => status === 200);
      };
      await eventually(flush, `${name} is flushed`);
    }
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await cluster.startAll();
    await read(without, forwarded, "from objects");
  },
);
