/**
 * How a cluster forms, before the shards of a node start.
 *
 * ```text
 *   empty ── asks every listed peer what it holds, again and again
 *     │
 *     ├─ a peer has a formation without this member ───────────► joins it as a new node
 *     ├─ the node that formed the cluster offers it ───────────► takes its place in it
 *     └─ all are empty, this node has the lowest id and --raft-init-membership
 *                                                             ─► forms it, with every member
 *   formed ── offers it to each member that has not confirmed it; keeps replying to peers
 * ```
 *
 * A node stores what it says about itself before it says it. A formation lists data directories,
 * and each accepts only one formation in its life. So two formations can never both have a
 * majority of the same nodes, whatever crashes, and an emptied directory is never its old self.
 *
 * @module
 */

import { backoffMs, type Clock, type LogLine, type Random, type Timer } from "../../io/mod.ts";
import type { CallFailed, PeerInfo, PeerKind } from "../../peer/mod.ts";
import type { FormationProblem } from "../../protocol/mod.ts";
import { newFormationId } from "../../storage/formation_id.ts";
import type { FormationRecord } from "../../storage/identity.ts";
import { memberOf, nodeOf } from "../../storage/member.ts";
import { decodeCbor, encodeCbor } from "../../stream/codec/cbor.ts";
import type { ClusterConfig } from "../config/mod.ts";
import type { NodeData } from "./node_data.ts";

/** Pause between two requests to a peer. */
const ASK_MS = 100;
/**
 * Maximum delay between attempts to offer the new formation to a peer. The delay starts at
 * `ASK_MS` and doubles.
 */
const OFFER_MS_MAX = 5_000;
/**
 * After this time, a node without a cluster logs why, and no longer waits for silent peers before
 * it joins one.
 */
const LATE_MS = 1_000;

/** Options of {@linkcode Formation}. */
export interface FormationOptions {
  readonly nodeData: Pick<NodeData, "member" | "directory" | "record" | "adopt">;
  readonly cluster: Pick<ClusterConfig, "nodeId" | "peers" | "initMembership">;
  /** Calls a peer; see `PeerPlane`. */
  readonly call: (
    nodeId: number,
    kind: PeerKind,
    parts: readonly Uint8Array[],
  ) => Promise<Uint8Array | CallFailed>;
  /** The message kind to pass to `call`. */
  readonly kind: PeerKind;
  readonly io: { readonly clock: Clock; readonly random: Random };
  /** Why no new cluster can be formed even if all nodes are empty; undefined if it can. */
  readonly whyNotForm?: (() => Promise<FormationProblem | undefined> | undefined) | undefined;
  /** Whether this node recovers the data of a lost cluster (`--recover`). */
  readonly recovers?: boolean;
  /** The newest command version that all these members are known to support. */
  readonly commandVersion: (members: readonly string[]) => number;
  /** Logs a line for the operator. */
  readonly log: LogLine;
  /** Called if a peer's confirmation of the formation can't be stored. The node must stop then. */
  readonly onFatal: (reason: Error) => void;
}

/**
 * Forms the cluster or joins it, and replies to the other nodes' questions about it from then on.
 */
export class Formation {
  readonly #options: FormationOptions;
  readonly #beganMs: number;
  /** Ids of all nodes, including this one, in ascending order. */
  readonly #listed: readonly number[];
  readonly #others: readonly number[];
  /** The last report of each peer, unless its last call failed. */
  readonly #reports = new Map<number, FormationReport>();
  /** Peers whose first call has ended, even if it failed. */
  readonly #asked = new Set<number>();
  readonly #warned = new Set<string>();
  readonly #pauses = new Set<{ readonly timer: Timer; readonly end: () => void }>();
  /** Serializes changes of the record. After one fails, all later ones fail, too. */
  #changing: Promise<void> = Promise.resolve();
  #wait: PromiseWithResolvers<FormationRecord> | undefined;
  #isClosed = false;
  #problem: FormationProblem | undefined;

  constructor(options: FormationOptions) {
    const { cluster, io } = options;
    this.#options = options;
    this.#beganMs = io.clock.monotonicMs();
    this.#listed = cluster.peers.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
    this.#others = this.#listed.filter((nodeId) => nodeId !== cluster.nodeId);
  }

  /**
   * Waits until this node belongs to a cluster and has stored this durably. Offers to other nodes
   * continue in the background, also on a node that formed its cluster in an earlier run. Call this
   * once.
   *
   * @throws DiskError if it can't be stored; Error if this is closed first
   */
  form(): Promise<FormationRecord> {
    const { record } = this.#options.nodeData;
    if (record !== undefined) {
      this.#offerToAll(record);
      return Promise.resolve(record);
    }
    this.#wait = Promise.withResolvers();
    for (const nodeId of this.#others) void this.#ask(nodeId);
    return this.#wait.promise;
  }

  /**
   * Handles a peer's call at any time: before, during and after {@linkcode Formation.form}.
   *
   * @param from the caller, according to the handshake
   * @returns no bytes if the question is malformed
   * @throws DiskError if an accepted offer can't be stored
   */
  async handleCall(
    from: Pick<PeerInfo, "nodeId" | "storeId">,
    bytes: Uint8Array,
  ): Promise<Uint8Array> {
    const question = decodeQuestion(bytes);
    if (question === undefined) {
      this.#warnOnce(
        `node ${from.nodeId} sent a request about forming the cluster that this node cannot read`,
      );
      return new Uint8Array();
    }
    const { formation } = question;
    const { cluster, nodeData } = this.#options;
    // Only accept a formation that has both the sender and this node as members. Only the
    // node that formed the cluster makes offers, and only to the members that it found then.
    const isOffer = formation !== undefined && formation.members.includes(memberOf(from)) &&
      formation.members.includes(nodeData.member);
    if (isOffer) await this.#adopt({ ...formation, unconfirmed: [] });
    // Wait for any write to the data directory, which may be storing a formation. Otherwise, the
    // report could say that this node has none.
    await this.#changing;
    return encodeReport({
      member: nodeData.member,
      formation: nodeData.record,
      listed: this.#listed,
      mayForm: cluster.initMembership,
    });
  }

  /** Why the cluster has not formed yet, if this node knows. */
  get problem(): FormationProblem | undefined {
    return this.#isEmpty ? this.#problem : undefined;
  }

  /**
   * Stops asking and offering. A waiting {@linkcode Formation.form} rejects. Calls still get
   * replies.
   */
  close(): void {
    this.#isClosed = true;
    for (const { timer, end } of [...this.#pauses]) {
      timer.cancel();
      end();
    }
    this.#wait?.reject(new Error("the node stopped before its cluster formed"));
  }

  get #isLate(): boolean {
    return this.#options.io.clock.monotonicMs() - this.#beganMs >= LATE_MS;
  }

  get #isEmpty(): boolean {
    return this.#options.nodeData.record === undefined;
  }

  async #ask(nodeId: number): Promise<void> {
    const question = encodeQuestion({ formation: undefined });
    while (this.#isEmpty && !this.#isClosed) {
      const report = await this.#call(nodeId, question);
      this.#asked.add(nodeId);
      if (report === undefined) this.#reports.delete(nodeId);
      else this.#reports.set(nodeId, report);
      if (!this.#isEmpty || this.#isClosed) return;
      try {
        await this.#consider();
      } catch {
        return; // `form` has rejected.
      }
      await this.#pause(ASK_MS);
    }
  }

  /** Forms or joins the cluster, if the peers' replies so far allow that. */
  async #consider(): Promise<void> {
    const { cluster, nodeData } = this.#options;
    const reports = [...this.#reports.values()];
    const formations = reports.flatMap(({ formation }) => formation ?? []);
    const [formation] = formations;
    if (formation !== undefined) {
      // Ask every peer once first, because one of them may have another cluster's data.
      if (this.#asked.size < this.#others.length && !this.#isLate) return;
      const { id, members } = formation;
      if (formations.some((other) => other.id !== id)) {
        return this.#waitFor(
          "the peers belong to different clusters; check which of them has the wrong data directory",
        );
      }
      // Data in memory can't be a stale copy. A data directory may be an old copy of one
      // that has voted since, and only the node that formed the cluster can tell.
      const mayTakePlace = nodeData.directory === undefined;
      if (!members.includes(nodeData.member) || mayTakePlace) {
        // A recovered cluster begins with a single member. So a formation with several members
        // isn't the result of this recovery.
        if (this.#options.recovers && members.length > 1) {
          const [other] = reports.filter((report) => report.formation !== undefined);
          this.#warnOnce(
            `--recover has no effect, because node ${
              nodeOf(other?.member ?? "")
            } runs with the data ` +
              "of a cluster: to recover, stop all nodes first, and empty this data directory again",
          );
        }
        return await this.#adopt({ id, members, unconfirmed: [] });
      }
      return this.#waitFor(
        "the node that formed the cluster still has to confirm this data directory; if that node is " +
          "lost, or this directory is an old copy, start with an empty directory",
      );
    }
    const reason = this.#whyNotForm();
    if (reason !== undefined) return this.#waitFor(reason);
    const problem = await this.#options.whyNotForm?.();
    if (problem !== undefined) return this.#waitFor(problem.reason, problem.backup);
    // This node may have joined a cluster in the meantime.
    if (!this.#isEmpty) return;
    const members = [nodeData.member, ...reports.map(({ member }) => member)]
      .sort((a, b) => nodeOf(a) - nodeOf(b));
    const { io, commandVersion, recovers } = this.#options;
    const id = newFormationId(io.random, commandVersion(members));
    // A recovering node makes itself the only founding member. The others join later as new
    // members, so they can't elect a leader that lacks the recovered data.
    if (recovers) {
      return await this.#adopt({
        id,
        members: [nodeData.member],
        unconfirmed: [],
        voters: members,
      });
    }
    const unconfirmed = members.filter((member) => nodeOf(member) !== cluster.nodeId);
    await this.#adopt({ id, members, unconfirmed });
  }

  /** Why this node can't form the cluster now. Only called if no peer belongs to one. */
  #whyNotForm(): string | undefined {
    const { nodeId, initMembership } = this.#options.cluster;
    const [lowest = nodeId] = this.#listed;
    if (lowest !== nodeId) {
      const report = this.#reports.get(lowest);
      if (report === undefined) return `no answer from node ${lowest} yet`;
      return report.mayForm === false
        ? `start node ${lowest} with --raft-init-membership to form the cluster`
        : `waiting for node ${lowest} to form the cluster`;
    }
    if (!initMembership) {
      return "no peer that responded belongs to a cluster; to form one, start this node with " +
        "--raft-init-membership";
    }
    const silent = this.#others.filter((other) => !this.#reports.has(other));
    if (silent.length > 0) return `no answer from node ${silent.join(" and ")} yet`;
    for (const [other, { listed }] of this.#reports) {
      if (listed.join() === this.#listed.join()) continue;
      const ids = [listed, this.#listed].map((list) => list.join(", "));
      return `node ${other} was started with the peers ${ids[0]}, but this node with ${ids[1]}`;
    }
    return undefined;
  }

  /** Makes `record` this node's formation, unless the node already has one. */
  #adopt(record: FormationRecord): Promise<void> {
    return this.#change(() => this.#isEmpty ? record : undefined, (adopted) => {
      const { member } = this.#options.nodeData;
      this.#options.log(
        adopted.unconfirmed.length > 0 || adopted.voters !== undefined
          ? `formed the cluster ${adopted.id} with the members ${
            (adopted.voters ?? adopted.members).join(", ")
          }`
          : adopted.members.includes(member)
          ? `the cluster ${adopted.id} has formed, and this node is a member`
          : `joined the cluster ${adopted.id} as ${member}`,
      );
      this.#wait?.resolve(adopted);
      this.#offerToAll(adopted);
    });
  }

  #offerToAll(record: FormationRecord): void {
    for (const member of record.unconfirmed) {
      if (this.#others.includes(nodeOf(member))) void this.#offer(record, member);
    }
  }

  async #offer({ id, members }: FormationRecord, member: string): Promise<void> {
    const offer = encodeQuestion({ formation: { id, members } });
    for (let tries = 1; !this.#isClosed; tries++) {
      const report = await this.#call(nodeOf(member), offer);
      if (this.#isClosed) return;
      // Stop offering once the peer has this formation. That is also right if it has joined with
      // another store id, because its original data directory no longer exists then.
      if (report?.formation?.id === id) return await this.#confirmed(member);
      if (report?.formation !== undefined) {
        this.#warnOnce(`node ${nodeOf(member)} belongs to another cluster, ${report.formation.id}`);
      }
      await this.#pause(backoffMs({ minMs: ASK_MS, maxMs: OFFER_MS_MAX }, tries));
    }
  }

  async #confirmed(member: string): Promise<void> {
    try {
      await this.#change((record) =>
        record && {
          ...record,
          unconfirmed: record.unconfirmed.filter((other) => other !== member),
        }
      );
    } catch (reason) {
      if (!this.#isClosed) {
        this.#options.onFatal(reason instanceof Error ? reason : new Error(`${reason}`));
      }
    }
  }

  #change(
    make: (record: FormationRecord | undefined) => FormationRecord | undefined,
    onChanged?: (record: FormationRecord) => void,
  ): Promise<void> {
    const { nodeData } = this.#options;
    const change = async (before: Promise<void>) => {
      try {
        await before;
        const next = make(nodeData.record);
        if (next === undefined) return;
        await nodeData.adopt(next);
        onChanged?.(next);
      } catch (reason) {
        this.#wait?.reject(reason);
        throw reason;
      }
    };
    return this.#changing = change(this.#changing);
  }

  async #call(nodeId: number, bytes: Uint8Array): Promise<FormationReport | undefined> {
    const response = await this.#options.call(nodeId, this.#options.kind, [bytes]);
    return response instanceof Uint8Array ? decodeReport(response, nodeId) : undefined;
  }

  #pause(ms: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const end = () => {
        this.#pauses.delete(pause);
        resolve();
      };
      const pause = { timer: this.#options.io.clock.setTimer(ms, end), end };
      this.#pauses.add(pause);
    });
  }

  #waitFor(reason: string, backup?: string): void {
    this.#problem = { reason, backup };
    if (this.#isLate) this.#warnOnce(`this node belongs to no cluster yet: ${reason}`);
  }

  /** Logs each line once. */
  #warnOnce(line: string): void {
    if (this.#warned.has(line)) return;
    this.#warned.add(line);
    this.#options.log(line, "warn");
  }
}

/** Largest question or reply. 64 members take a few KiB. */
export const FORMATION_BYTES_MAX = 64 << 10;
/** Maximum members of a formation, and nodes in a list. Larger messages are malformed. */
const NODES_MAX = 64;

/** A formation as nodes send it to each other. */
export interface FormationInfo {
  readonly id: string;
  /** The first members of all groups. */
  readonly members: readonly string[];
}

/** A request for a peer's report. If `formation` is set, it also invites the peer to join. */
export interface FormationQuestion {
  readonly formation: FormationInfo | undefined;
}

/** A node's reply to a {@linkcode FormationQuestion}, sent after it has handled any offer. */
export interface FormationReport {
  /** Id of the node and its data directory. */
  readonly member: string;
  /** Undefined if the node belongs to no cluster. */
  readonly formation: FormationInfo | undefined;
  /** Ids of the nodes in the sender's configuration, in ascending order. */
  readonly listed: readonly number[];
  /** Whether the sender was started with `--raft-init-membership`. */
  readonly mayForm: boolean;
}

/** Encodes a question. The caller can keep the bytes. */
export function encodeQuestion({ formation }: FormationQuestion): Uint8Array {
  return encodeCbor([formation?.id ?? "", formation?.members ?? []]).slice();
}

/** Decodes a question; undefined if it is malformed. */
export function decodeQuestion(bytes: Uint8Array): FormationQuestion | undefined {
  const values = decodeArray(bytes, 2);
  const formation = values && checkFormation(values[0], values[1]);
  return formation && { formation: formation.id === "" ? undefined : formation };
}

/** Encodes a report. The caller can keep the bytes. */
export function encodeReport({ member, formation, listed, mayForm }: FormationReport): Uint8Array {
  return encodeCbor([member, formation?.id ?? "", formation?.members ?? [], listed, mayForm])
    .slice();
}

/** Decodes a report; undefined if it is malformed or not from node `nodeId`. */
export function decodeReport(bytes: Uint8Array, nodeId: number): FormationReport | undefined {
  const values = decodeArray(bytes, 5);
  if (values === undefined) return undefined;
  const [member, id, members, listed, mayForm] = values;
  const formation = checkFormation(id, members);
  const isWhole = isMember(member) && nodeOf(member) === nodeId && formation !== undefined &&
    isIds(listed) && typeof mayForm === "boolean";
  if (!isWhole) return undefined;
  return { member, formation: formation.id === "" ? undefined : formation, listed, mayForm };
}

function decodeArray(bytes: Uint8Array, length: number): readonly unknown[] | undefined {
  if (bytes.length > FORMATION_BYTES_MAX) return undefined;
  try {
    const values = decodeCbor(bytes);
    return Array.isArray(values) && values.length === length ? values : undefined;
  } catch {
    return undefined;
  }
}

/** Checks a formation. An empty id without members means that there is none. */
function checkFormation(id: unknown, members: unknown): FormationInfo | undefined {
  if (typeof id !== "string" || !/^[0-9A-Za-z_-]{0,64}$/.test(id)) return undefined;
  if (!Array.isArray(members) || members.length > NODES_MAX) return undefined;
  if (!members.every(isMember) || (id === "") !== (members.length === 0)) return undefined;
  const nodes = members.map(nodeOf);
  // Each node once, in ascending order, so that all nodes have the members in the same order.
  const isRising = nodes.every((node, at) => at === 0 || (nodes[at - 1] ?? 0) < node);
  return isRising ? { id, members } : undefined;
}

function isMember(value: unknown): value is string {
  return typeof value === "string" && /^[1-9][0-9]{0,15}\.[0-9A-Za-z_-]{1,64}$/.test(value) &&
    Number.isSafeInteger(nodeOf(value));
}

function isIds(value: unknown): value is number[] {
  return Array.isArray(value) && value.length <= NODES_MAX &&
    value.every((id) => Number.isSafeInteger(id) && id > 0);
}
