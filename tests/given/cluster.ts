/**
 * Simulated nodes that only know who leads, with connections that can lose calls.
 *
 * @module
 */

import type { CommandResult, ReadRequest, ReadResult, Unavailable } from "../../group/mod.ts";
import { Cluster } from "../../node/cluster.ts";
import type { PeerCalls } from "../../node/forwarder.ts";
import type { CallFailed } from "../../peer/mod.ts";
import { type GroupAccess, type QuestionName, Replicas, type ResultOf } from "../../shard/mod.ts";
import type { Command, StreamFacts } from "../../stream/mod.ts";
import { SimClock } from "../sim/clock.ts";
import { SimRandom } from "../sim/random.ts";
import { joined } from "./bytes.ts";

const GROUPS = 4;
/** Duration of a call in each direction. */
const WAY_MS = 1;

/**
 * What happens to a call: it gets a response; it isn't sent, and the caller knows it; it arrives,
 * but the response gets lost; it gets lost; there is never any response.
 */
export type CallFate = "answered" | "not_sent" | "answer_lost" | "lost" | "silent";

/** A replica of every group. Tests set its results. */
class GivenGroups implements GroupAccess {
  readonly nodeId: number;
  readonly log: string[];
  readonly groupCount = GROUPS;
  /** The leader of each group, according to this node. */
  readonly beliefs: (number | undefined)[] = Array(GROUPS).fill(undefined);
  /** The result of this node for groups that it leads, if set. */
  failure: Unavailable | undefined;
  asked = 0;

  constructor(nodeId: number, log: string[]) {
    this.nodeId = nodeId;
    this.log = log;
  }

  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    const refusal = this.#refusal(group);
    if (refusal !== undefined) return done(refusal);
    this.log.push(`${this.nodeId} ${"key" in command ? command.key : command.type}`);
    done({ ok: "appended", facts: factsOf(this.log.length) });
  }

  submit(group: number, command: Command): Promise<CommandResult> {
    return new Promise((resolve) => this.propose(group, command, resolve));
  }

  read(group: number, _request?: ReadRequest): ReadResult {
    this.asked++;
    if (this.beliefs[group] === undefined) return { unavailable: "no_leader" };
    return { refused: "stream_not_found" };
  }

  ask<Q extends QuestionName>(group: number, question: Q): ResultOf<Q> | Unavailable {
    const refusal = this.#refusal(group);
    if (refusal !== undefined) return refusal;
    const results: Partial<Record<QuestionName, unknown>> = {
      time: { nowMs: this.nodeId },
      link: { link: undefined },
    };
    // Tests only need these.
    return results[question] as ResultOf<Q>;
  }

  watch(): undefined {
    this.asked++;
  }

  unwatch(): void {
    this.asked--;
  }

  #refusal(group: number): Unavailable | undefined {
    this.asked++;
    const leader = this.beliefs[group];
    if (leader === this.nodeId) return this.failure;
    if (leader === undefined) return { unavailable: "not_leader" };
    return { unavailable: "not_leader", leader: `${leader}.store` };
  }
}

/** Returns the facts of a stream with `tail` bytes. */
export function factsOf(tail: number): StreamFacts {
  return {
    incarnation: "f0000000.0.1",
    contentType: "text/plain",
    json: false,
    tail,
    earliest: 0,
    closed: false,
    gaps: undefined,
    ttlSeconds: undefined,
    expiresAtMs: undefined,
    createdAtMs: 1,
    lastWriteAtMs: 2,
  };
}

/** Result of {@linkcode givenCluster}. */
export interface GivenCluster {
  readonly clock: SimClock;
  /** By node id, starting with 1. */
  readonly nodes: ReadonlyMap<number, { readonly cluster: Cluster; readonly groups: GivenGroups }>;
  /** All log entries, as `<node> <key>`. */
  readonly log: string[];
  /** All calls, as `<from> <to>`. */
  readonly calls: string[];
  readonly lines: string[];
  /** What happens to calls to a node. Default: `answered`. */
  readonly fates: Map<number, CallFate>;
  /** Replaces the response of a node, if set. */
  forged: Uint8Array | undefined;
  node(id: number): { readonly cluster: Cluster; readonly groups: GivenGroups };
  /** Lets every node know `leader` as the leader of all groups. */
  elect(leader: number | undefined): void;
}

/** Creates nodes 1 to `size` without a leader. */
export function givenCluster(size = 3): GivenCluster {
  const clock = new SimClock();
  const random = new SimRandom(1);
  const log: string[] = [];
  const calls: string[] = [];
  const lines: string[] = [];
  const fates = new Map<number, CallFate>();
  const nodes = new Map<number, { cluster: Cluster; groups: GivenGroups }>();
  const linksOf = (from: number): PeerCalls => ({
    async call(to, kind, parts): Promise<Uint8Array | CallFailed> {
      calls.push(`${from} ${to}`);
      const bytes = joined(parts);
      const fate = fates.get(to) ?? "answered";
      if (fate === "not_sent") return { failed: fate };
      await later(clock);
      if (fate === "lost") return { failed: "unanswered" };
      const result = fate === "silent" ? undefined : await new Promise<Uint8Array>((resolve) => {
        node(to).cluster.handleCall(kind, bytes, (answered) => resolve(answered.slice()));
      });
      await later(clock);
      if (fate === "answer_lost") return { failed: "unanswered" };
      if (result === undefined) return new Promise(() => {});
      return given.forged ?? result;
    },
  });
  const node = (id: number) => {
    const found = nodes.get(id);
    if (found === undefined) throw new Error(`no node ${id}`);
    return found;
  };
  for (let nodeId = 1; nodeId <= size; nodeId++) {
    const groups = new GivenGroups(nodeId, log);
    const logLine = (line: string) => void lines.push(line);
    const peers = linksOf(nodeId);
    const replicas = new Replicas({
      groupCount: GROUPS,
      peers: { ...peers, nodes: [], peer: () => undefined },
      clock,
      zone: "",
      nodesOf: () => undefined,
      log: logLine,
    });
    nodes.set(nodeId, {
      groups,
      cluster: new Cluster({
        nodeId,
        local: groups,
        peers,
        replicas,
        clock,
        random,
        log: logLine,
      }),
    });
  }
  const given: GivenCluster = {
    clock,
    nodes,
    log,
    calls,
    lines,
    fates,
    forged: undefined,
    node,
    elect(leader) {
      for (const { groups } of nodes.values()) groups.beliefs.fill(leader);
    },
  };
  return given;
}

function later(clock: SimClock): Promise<void> {
  return new Promise((resolve) => clock.setTimer(WAY_MS, resolve));
}
