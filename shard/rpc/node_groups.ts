import {
  type CommandResult,
  type MaybePromise,
  type ReadRequest,
  type ReadResult,
  splitBatch,
  type Unavailable,
  type Watcher,
} from "../../group/mod.ts";
import { FITNESS } from "../../peer/mod.ts";
import type { MemberId } from "../../raft/mod.ts";
import type { Command, StreamFacts, StreamKey } from "../../stream/mod.ts";
import { groupOfRequest } from "../cold/requests.ts";
import { RemoteGroups, type RemoteGroupsOptions } from "../remote/groups.ts";
import { groupOfTransfer } from "../replication/raft_snapshot_transfer.ts";
import type { RunningShard } from "../running_shard.ts";
import type { Shard } from "../shard.ts";
import { groupOfBody } from "./early_bodies.ts";
import type { Mailbox, ServedGroups } from "./mailbox.ts";
import { replicaWithLeader, serves } from "./own_replicas.ts";
import { PEER_KINDS } from "./peers.ts";
import { type FieldsOf, type QuestionName, questionOf, type ResultOf } from "./questions.ts";
import { readNameOf, SharedReads } from "./shared_reads.ts";

/**
 * The calls from other nodes that only the addressed group can decode, by message kind. Each row
 * says how to find the group in the bytes, and which question passes them on.
 */
const FROM_PEERS = new Map(
  [
    [PEER_KINDS.SNAPSHOT, {
      question: "install",
      groupIn: groupOfTransfer,
      what: "a Raft snapshot",
    }],
    [PEER_KINDS.COLD, { question: "cold", groupIn: groupOfRequest, what: "a request for objects" }],
    [PEER_KINDS.BODY, { question: "body", groupIn: groupOfBody, what: "the body of a command" }],
  ] as const,
);

type CallForGroup = NonNullable<ReturnType<(typeof FROM_PEERS)["get"]>>;

/**
 * All groups of this node, as one shard sees them: its own directly, others through mailboxes. If its
 * replica can't serve a request, or there is none, the group's shard asks other nodes.
 */
export class NodeGroups implements ServedGroups {
  readonly groupCount: number;
  readonly #running: RunningShard;
  readonly #shard: Shard;
  readonly #ownerOf: (group: number) => Mailbox | undefined;
  readonly #remote: RemoteGroups | undefined;
  readonly #reads = new SharedReads();
  /** The mailboxes of all other shards with groups. */
  #owners: ReadonlySet<Mailbox | undefined> | undefined;

  /**
   * @param ownerOf returns the mailbox of the shard that has a group, if it is another one
   * @param others how to ask other nodes; undefined on a single node
   */
  constructor(
    running: RunningShard,
    ownerOf: (group: number) => Mailbox | undefined,
    others?: Omit<RemoteGroupsOptions, "own" | "objects">,
  ) {
    const { groupCount, cold, stretches, fitness } = running.shard;
    const isShared = cold !== undefined && cold.own === undefined;
    const reads = isShared ? { reads: cold.reads, stretches } : undefined;
    const objects = () => fitness.has(FITNESS.coldStore) ? undefined : reads;
    this.groupCount = groupCount;
    this.#running = running;
    this.#shard = running.shard;
    this.#ownerOf = ownerOf;
    this.#remote = others && new RemoteGroups({ ...others, own: this, objects });
  }

  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) return owner.propose(group, command, done);
    const remote = this.#remote;
    if (remote === undefined || replicaWithLeader(this.#shard, group) !== undefined) {
      return this.#shard.propose(group, command, done);
    }
    remote.replicas.findLeader(group).then((leader) => done({ unavailable: "not_leader", leader }));
  }

  submit(group: number, command: Command): Promise<CommandResult> {
    return new Promise((resolve) => this.propose(group, command, resolve));
  }

  read(group: number, request: ReadRequest): MaybePromise<ReadResult> {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) {
      return this.#reads.read(readNameOf(group, request), () => owner.read(group, request));
    }
    const remote = this.#remote;
    if (remote === undefined) return this.#shard.read(group, request);
    if (!serves(this.#shard, group)) return remote.read(group, request);
    const result = this.#shard.read(group, request);
    if (!(result instanceof Promise) || this.#shard.cold === undefined) return result;
    // Retry on another node if the local store has been found to be failing in the meantime.
    return result.then((found) =>
      "unavailable" in found && found.unavailable === "cold_unavailable" &&
        !serves(this.#shard, group)
        ? remote.read(group, request)
        : found
    );
  }

  ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): MaybePromise<ResultOf<Q> | Unavailable> {
    return this.#otherOwner(group)?.ask(group, question, fields) ??
      this.handle(group, question, fields);
  }

  handle<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): MaybePromise<ResultOf<Q> | Unavailable> {
    const row = questionOf(question);
    const remote = this.#remote;
    if (remote !== undefined && row?.sent !== undefined && row.by !== "node") {
      if (row.by === "replica") {
        const isThere = remote.hasSession(fields) || !serves(this.#shard, group);
        if (isThere) return remote.ask(group, question, fields);
      } else if (replicaWithLeader(this.#shard, group) === undefined) {
        return remote.replicas.findLeader(group).then((leader) => ({
          unavailable: "not_leader",
          leader,
        }));
      }
    }
    return row?.handle(this.#running, group, fields) as MaybePromise<ResultOf<Q> | Unavailable>;
  }

  watch(
    group: number,
    key: StreamKey,
    incarnation: string,
    watcher: Watcher,
    touch?: boolean,
  ): MaybePromise<StreamFacts | undefined> {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) return owner.watch(group, key, incarnation, watcher, touch);
    const remote = this.#remote;
    return remote === undefined || this.#follows(group)
      ? this.#shard.watch(group, key, incarnation, watcher, touch)
      : remote.watch(group, key, incarnation, watcher, touch);
  }

  watchHere(
    group: number,
    key: StreamKey,
    incarnation: string,
    watcher: Watcher,
    touch?: boolean,
  ): MaybePromise<StreamFacts | undefined> {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) return owner.watchHere(group, key, incarnation, watcher, touch);
    if (!this.#follows(group)) return undefined;
    return this.#shard.watch(group, key, incarnation, watcher, touch);
  }

  unwatch(group: number, key: StreamKey, watcher: Watcher): void {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) return owner.unwatch(group, key, watcher);
    if (this.#remote?.unwatch(watcher) === true || !this.#shard.owns(group)) return;
    this.#shard.unwatch(group, key, watcher);
  }

  /** Aborts all requests and watches on other nodes. */
  close(): void {
    this.#remote?.close();
  }

  /** Forwards a message from another node: Raft messages, or heartbeats of many groups. */
  receive(kind: number, from: MemberId, bytes: Uint8Array): void {
    if (kind !== PEER_KINDS.RAFT) return this.#receiveHeartbeats(kind, from, bytes);
    const { nowMs } = this.#shard;
    for (const item of splitBatch(bytes)) {
      const { group } = item;
      this.#requireGroup(group, "a Raft message");
      if (this.#shard.owns(group)) this.#shard.step(item, from, nowMs);
      else this.#ownerOf(group)?.passRaft(from, item);
    }
  }

  /** Passes heartbeats to every shard that owns groups, unless they are all for this one. */
  #receiveHeartbeats(kind: number, from: MemberId, bytes: Uint8Array): void {
    if (this.#shard.receiveHeartbeats(kind, from, bytes)) return;
    this.#owners ??= new Set(Array.from({ length: this.groupCount }, (_, id) => this.#ownerOf(id)));
    for (const owner of this.#owners) owner?.passHeartbeats(kind, from, bytes);
  }

  /**
   * Handles a call that only its group can decode. Returns undefined for other kinds of calls.
   *
   * @throws Error if it is malformed
   */
  handleCall(kind: number, from: MemberId, bytes: Uint8Array): Promise<Uint8Array> | undefined {
    const call = FROM_PEERS.get(kind as typeof PEER_KINDS.BODY);
    return call && this.#handleCall(call, { from, bytes });
  }

  async #handleCall(
    { question, groupIn, what }: CallForGroup,
    fields: { readonly from: MemberId; readonly bytes: Uint8Array },
  ): Promise<Uint8Array> {
    const group = groupIn(fields.bytes);
    this.#requireGroup(group, what);
    const result = await this.ask(group, question, fields);
    return result instanceof Uint8Array ? result : NOTHING;
  }

  /** Whether this shard's replica receives new entries, so that it can serve watches. */
  #follows(group: number): boolean {
    return serves(this.#shard, group) && !this.#shard.hangs;
  }

  /** Returns the mailbox of the group's shard; undefined if that is this shard. */
  #otherOwner(group: number): Mailbox | undefined {
    return this.#shard.owns(group) ? undefined : this.#ownerOf(group);
  }

  #requireGroup(group: number, what: string): void {
    if (group >= 0 && group < this.groupCount) return;
    throw new Error(`${what} for group ${group}, which does not exist`);
  }
}

const NOTHING = new Uint8Array(0);
