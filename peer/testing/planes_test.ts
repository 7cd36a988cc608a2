/** Connected nodes on a simulated network, for the tests in this folder. */

import type { Clock } from "../../io/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimNetwork } from "../../tests/sim/network.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { PeerPlane } from "../plane.ts";
import type { PeerMessage, PeerPlaneOptions, PeerSelf } from "../types.ts";

/** Port of all nodes. */
export const PORT = 14_437;

/** A plane with everything that it has received and logged. */
export interface TestPlane {
  readonly plane: PeerPlane;
  readonly messages: PeerMessage[];
  readonly calls: { message: PeerMessage; respond: (bytes: Uint8Array) => void }[];
  readonly lines: string[];
  /** Calls of `onPeer`, in order. */
  readonly seen: number[];
}

/** Options for a plane in a test. */
export interface TestPlaneOptions extends Partial<PeerSelf> {
  /** Its machine. @default one for each node */
  readonly machine?: number;
  readonly secret?: string;
  /** Node ids of the cluster. @default [1, 2] */
  readonly nodes?: readonly number[];
  readonly onMessage?: PeerPlaneOptions["onMessage"];
  readonly unordered?: PeerPlaneOptions["unordered"];
  /** Makes the plane one of several that share their node's port and process. */
  readonly shard?: PeerPlaneOptions["shard"];
}

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

/** What node `nodeId` sends in a handshake by default. */
export function selfOf(nodeId: number, options: Partial<PeerSelf> = {}): PeerSelf {
  return {
    nodeId,
    storeId: `store-${nodeId}`,
    formationId: "formation",
    clusterId: "test",
    groupCount: 64,
    commandVersions: { min: 1, max: 1 },
    coldStore: "own",
    ...options,
  };
}

/** Nodes with a plane for each. */
export class TestPlanes {
  readonly clock = new SimClock();
  readonly random: SimRandom;
  readonly network: SimNetwork;
  /** By node: error of its wall clock. */
  readonly wallErrorMs: Record<number, number> = {};

  constructor(seed = 1) {
    this.random = new SimRandom(seed);
    this.network = new SimNetwork({ clock: this.clock, random: this.random.fork() });
  }

  async start(nodeId: number, options: TestPlaneOptions = {}): Promise<TestPlane> {
    const { secret, nodes = [1, 2], onMessage, unordered, shard, machine = nodeId, ...self } =
      options;
    const random = this.random.fork();
    const test: Omit<TestPlane, "plane"> = { messages: [], calls: [], lines: [], seen: [] };
    const plane = new PeerPlane({
      self: selfOf(nodeId, self),
      peers: nodes.map((id) => ({ nodeId: id, hostname: SimNetwork.hostname(id), port: PORT })),
      io: {
        network: this.network.of(machine),
        clock: this.#clockOf(nodeId),
        random,
      },
      shard,
      processId: shard
        ? `${nodeId}`.repeat(16)
        : random.next().toString(16).slice(2).padEnd(16, "0").slice(0, 16),
      secret: secret === undefined ? undefined : bytesOf(secret),
      log: (line) => test.lines.push(line),
      onMessage: onMessage ?? ((message) => test.messages.push(message)),
      onCall: (message, respond) => test.calls.push({ message, respond }),
      onPeer: (peer) => test.seen.push(peer),
      unordered,
    });
    await plane.listen({ hostname: "0.0.0.0", port: PORT }, shard !== undefined);
    return { plane, ...test };
  }

  /** Starts nodes 1 and 2, and waits until they are connected in both directions. */
  async pair(options: TestPlaneOptions = {}): Promise<[TestPlane, TestPlane]> {
    const one = await this.start(1, options);
    const two = await this.start(2, options);
    await this.run(500);
    return [one, two];
  }

  #clockOf(nodeId: number): Clock {
    const { clock } = this;
    return {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs() + (this.wallErrorMs[nodeId] ?? 0),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      defer: (callback) => clock.defer(callback),
      deferFirst: (callback) => clock.deferFirst(callback),
      deferLast: (callback) => clock.deferLast(callback),
      afterIo: (callback) => clock.afterIo(callback),
    };
  }

  run(durationMs: number): Promise<void> {
    return this.clock.run(durationMs);
  }
}
