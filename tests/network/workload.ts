/**
 * Runs concurrent clients through all nodes while a test causes faults, and checks their history.
 *
 * @module
 */

import assert from "node:assert/strict";
import { groupOf } from "../../shard/assignment.ts";
import { send } from "../cluster/send.ts";
import { eventually, pause } from "../http/expect.ts";
import { contentOf } from "../writers/read_back.ts";
import { CLIENT_KINDS, type ClientContext, type ClientKind, JSON_TYPE } from "./clients.ts";
import { GROUP_COUNT, type NetworkCluster } from "./cluster.ts";
import { anomaliesOf } from "./history/check.ts";
import type { Append } from "./history/history.ts";
import type { NetworkNode } from "./node.ts";
import { Recorder } from "./recorder.ts";

/** Options of {@linkcode Workload.during}. */
export interface WorkloadOptions {
  /** Minimum length of a message. @default 0 */
  readonly messageBytes?: number;
}

interface Client extends ClientContext {
  readonly kind: ClientKind;
  readonly done: Promise<void>;
}

const BUCKET = "history";
/** The average pause between two operations of a client. */
const PACE_MS = 300;
/** Far more than a failover takes, because the machine may be busy. */
const PROGRESS_MS_MAX = 60_000;
const POLL_MS = 100;
const SHOWN_ANOMALIES_MAX = 10;

/** Running clients. A cluster can only have one workload, because its streams have fixed names. */
export class Workload {
  /** One stream in each group, in the order of the groups. */
  readonly streams: readonly Recorder[];
  readonly #cluster: NetworkCluster;
  readonly #clients: readonly Client[];
  #isOver = false;

  private constructor(cluster: NetworkCluster, streams: readonly Recorder[]) {
    this.#cluster = cluster;
    this.streams = streams;
    this.#clients = streams.flatMap((stream) =>
      cluster.nodes.flatMap((node) => CLIENT_KINDS.map((kind) => this.#start(kind, stream, node)))
    );
  }

  /**
   * Runs clients during `body`. Then heals the network, waits until all nodes serve them again, and
   * throws an error if the history of a stream is wrong.
   */
  static async during(
    cluster: NetworkCluster,
    { messageBytes = 0 }: WorkloadOptions,
    body: (workload: Workload) => Promise<void>,
  ): Promise<void> {
    const streams = Array.from(
      { length: GROUP_COUNT },
      (_, group) => new Recorder(keyIn(group), messageBytes),
    );
    for (const key of [BUCKET, ...streams.map(({ key }) => key)]) {
      const { status, text } = await send(`${cluster.node(1).url}/${key}`, "PUT", {
        headers: JSON_TYPE,
      });
      assert.ok(status < 300, `${key}: ${status} ${text}`);
    }
    const workload = new Workload(cluster, streams);
    const work = async () => {
      await workload.progress();
      await body(workload);
      await cluster.network.heal();
      await workload.progress();
      await workload.#finish();
      await workload.#check();
    };
    // This also fails as soon as a client does.
    await Promise.all([work(), ...workload.#clients.map(({ done }) => done)]);
  }

  /**
   * Waits until each client of these nodes has completed an operation that began after this call,
   * or as a live reader has got such a message. Clients that know all nodes always have to.
   */
  async progress(nodes: readonly NetworkNode[] = this.#cluster.nodes): Promise<void> {
    const sinceMs = performance.now();
    const clients = this.#clients.filter(({ kind, node }) =>
      kind.failsOver || nodes.includes(node)
    );
    await untilAll(clients, "make progress", (client) => hasProgressed(client, sinceMs));
  }

  /** Returns the appends that began after a time, and that this node has acknowledged. */
  acknowledgedBy(node: NetworkNode, sinceMs: number): Append[] {
    return this.#clients
      .filter((client) => client.node === node && !client.kind.failsOver)
      .flatMap(({ name, stream }) =>
        stream.acknowledgedSince(sinceMs).filter(({ client }) => client === name)
      );
  }

  #start(kind: ClientKind, stream: Recorder, node: NetworkNode): Client {
    const context: ClientContext = {
      name: `the ${kind.name} of node ${node.id}`,
      stream,
      node,
      nodes: [node, ...this.#cluster.peersOf(node)],
      next: async () => {
        await pause(2 * PACE_MS * Math.random());
        return !this.#isOver;
      },
    };
    return { ...context, kind, done: kind.run(context) };
  }

  /** Ends all clients. Closing the streams keeps appends with unknown outcomes from landing later. */
  async #finish(): Promise<void> {
    this.#isOver = true;
    await ended(this.#clients.filter(({ kind }) => !kind.isLive));
    for (const { key } of this.streams) {
      const headers = { "stream-closed": "true" };
      const close = () => send(`${this.#cluster.node(1).url}/${key}`, "POST", { headers });
      let answer = await close();
      while (answer.status === 424) answer = await close();
      assert.equal(answer.status, 204, answer.text);
    }
    await ended(this.#clients);
  }

  async #check(): Promise<void> {
    const problems: string[] = [];
    for (const stream of this.streams) {
      const contents = await Promise.all(this.#cluster.nodes.map(async (node) => {
        const messages: string[] = JSON.parse(await contentOf(node, `/${stream.key}`));
        stream.received.set(`the last read through node ${node.id}`, messages);
        return messages;
      }));
      const { operations, received } = stream;
      for (
        const { kind, detail } of anomaliesOf({ operations, received, stored: contents[0] ?? [] })
      ) {
        problems.push(`${stream.key}: ${kind}: ${detail}`);
      }
    }
    const shown = problems.slice(0, SHOWN_ANOMALIES_MAX).join("\n");
    assert.ok(problems.length === 0, `${problems.length} anomalies in the history:\n${shown}`);
    const results = Map.groupBy(
      this.streams.flatMap(({ operations }) => operations),
      (operation) => operation.type === "read" ? "read" : operation.outcome,
    );
    console.log(`  ${Array.from(results, ([name, all]) => `${all.length} ${name}`).join(", ")}`);
  }
}

function keyIn(group: number): string {
  for (let number = 0;; number++) {
    const key = `${BUCKET}/s${number}`;
    if (groupOf(key, GROUP_COUNT) === group) return key;
  }
}

function hasProgressed({ kind, name, stream }: Client, sinceMs: number): boolean {
  const received = new Set(stream.received.get(name));
  return stream.completedSince(sinceMs).some((operation) =>
    kind.isLive
      ? operation.type === "append" && received.has(operation.message)
      : operation.client === name
  );
}

async function ended(clients: readonly Client[]): Promise<void> {
  const running = new Set(clients);
  for (const client of clients) {
    const remove = () => running.delete(client);
    client.done.then(remove, remove);
  }
  await untilAll(clients, "end", (client) => !running.has(client));
}

async function untilAll(
  clients: readonly Client[],
  what: string,
  isDone: (client: Client) => boolean,
): Promise<void> {
  let waiting = clients;
  const names = () => waiting.map(({ name, stream }) => `${stream.key}: ${name}`).join("\n");
  await eventually(
    () => (waiting = waiting.filter((client) => !isDone(client))).length === 0,
    () => `these clients ${what}:\n${names()}`,
    PROGRESS_MS_MAX,
    POLL_MS,
  );
}
