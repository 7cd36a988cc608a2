import {
  type CommandResult,
  type MaybePromise,
  NO_LEADER,
  onlyWatches,
  type ReadRequest,
  type ReadResult,
  splitBatch,
  type Unavailable,
  type Watcher,
} from "../../group/mod.ts";
import type { LogLine } from "../../io/mod.ts";
import { FITNESS, type PeerInfo } from "../../peer/mod.ts";
import type { MemberId } from "../../raft/mod.ts";
import { memberOf } from "../../storage/member.ts";
import type { Command, StreamKey } from "../../stream/mod.ts";
import { groupOfRequest } from "../cold/requests.ts";
import { RemoteGroups, type RemoteGroupsOptions, sessionNodeOf } from "../remote/groups.ts";
import { groupOfTransfer } from "../replication/raft_snapshot_transfer.ts";
import type { RunningShard } from "../running_shard.ts";
import type { Shard } from "../shard.ts";
import {
  type AskedQuestion,
  decodeQuestion,
  decodeSubmit,
  encodeResult,
  groupOfCall,
} from "./call_codec.ts";
import { groupOfBody } from "./early_bodies.ts";
import type { Mailbox, Respond, ServedGroups } from "./mailbox.ts";
import { replicaWithLeader, serves } from "./own_replicas.ts";
import { PEER_KINDS } from "./peers.ts";
import { type FieldsOf, type QuestionName, questionOf, type ResultOf } from "./questions.ts";
import { encodeValue } from "./sent_values.ts";
import { readNameOf, sharedReads } from "./shared_reads.ts";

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
  readonly #log: LogLine;
  readonly #reads = sharedReads();
  /** The mailboxes of all other shards with groups. */
  #owners: ReadonlySet<Mailbox | undefined> | undefined;

  /**
   * @param ownerOf returns the mailbox of the shard that has a group, if it is another one
   * @param others how to ask other nodes; undefined on a single node
   */
  constructor(
    running: RunningShard,
    ownerOf: (group: number) => Mailbox | undefined,
    log: LogLine,
    others?: Omit<RemoteGroupsOptions, "objects" | "log">,
  ) {
    const { groupCount, cold, stretches, fitness } = running.shard;
    const isShared = cold !== undefined && cold.own === undefined;
    const reads = isShared ? { reads: cold.reads, stretches } : undefined;
    const objects = () => fitness.has(FITNESS.coldStore) ? undefined : reads;
    this.groupCount = groupCount;
    this.#running = running;
    this.#shard = running.shard;
    this.#ownerOf = ownerOf;
    this.#remote = others && new RemoteGroups({ ...others, objects, log });
    this.#log = log;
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

  read(group: number, request: ReadRequest, watcher?: Watcher): MaybePromise<ReadResult> {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) {
      if (watcher !== undefined) return owner.readAndWatch(group, request, watcher);
      return this.#reads.run(readNameOf(group, request), () => owner.read(group, request));
    }
    const remote = this.#remote, shard = this.#shard;
    if (remote === undefined) return shard.read(group, request, watcher);
    const isServing = serves(shard, group);
    // With a hanging disk, even a leader gets no new entries for a watch.
    if (watcher !== undefined && (!isServing || shard.hangs)) {
      if (request.isHere) return NO_LEADER;
      // Between nodes, a watch is a call of its own.
      if (onlyWatches(request)) return remote.watches.watch(group, request, watcher);
      watcher = undefined;
    }
    if (!isServing) return remote.read(group, request);
    const result = shard.read(group, request, watcher);
    if (!(result instanceof Promise) || shard.cold === undefined) return result;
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
        const isThere = sessionNodeOf(fields) !== undefined || !serves(this.#shard, group);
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

  unwatch(group: number, key: StreamKey, watcher: Watcher): void {
    const owner = this.#otherOwner(group);
    if (owner !== undefined) return owner.unwatch(group, key, watcher);
    if (this.#remote?.watches.unwatch(watcher) === true || !this.#shard.owns(group)) return;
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
   * Handles another node's call for a group, from this node's replica. Never forwards it to a third
   * node: the caller tries again, and the result can name the leader.
   *
   * @param respond called once; it must use the bytes before it returns
   */
  handleCall(kind: number, from: PeerInfo, bytes: Uint8Array, respond: Respond): void {
    const call = FROM_PEERS.get(kind as typeof PEER_KINDS.BODY);
    if (call === undefined) return this.serve(kind, bytes, respond);
    this.#handleCall(call, { from: memberOf(from), bytes }).then(respond, (reason) => {
      this.#log(`cannot answer a request of node ${from.nodeId}: ${reason}`, "warn");
      respond(NOTHING);
    });
  }

  /** Handles a SUBMIT or QUESTION call. Only the group's owner decodes it, and encodes its result. */
  serve(kind: number, bytes: Uint8Array, respond: Respond): void {
    try {
      const owner = this.#otherOwner(groupOfCall(bytes, this.groupCount));
      if (owner !== undefined) return owner.relay(kind, bytes, respond);
      if (kind === PEER_KINDS.SUBMIT) {
        const { group, command } = decodeSubmit(bytes, this.groupCount);
        return this.propose(group, command, (result) => respond(encodeResult(result)));
      }
      this.#answer(decodeQuestion(bytes, this.groupCount))
        .catch(() => NOT_LEADER).then((result) => respond(encodeValue(result)));
    } catch (reason) {
      this.#log(`cannot answer a request of another node: ${(reason as Error).message}`, "warn");
      respond(encodeResult(NOT_LEADER));
    }
  }

  /** Returns the result of another node's question, as it is sent. */
  async #answer({ group, question, fields }: AskedQuestion): Promise<unknown> {
    const row = questionOf(question);
    if (row?.by !== "replica") return await this.handle(group, question, fields);
    if (!serves(this.#shard, group)) return NOT_LEADER;
    const pack = row.sent?.pack ?? ((result: unknown) => result);
    const result = row.handle(this.#running, group, fields);
    // Pack a result at once, because a plan only refers to data that a flush may remove.
    return result instanceof Promise ? await result.then(pack) : pack(result);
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
const NOT_LEADER: Unavailable = { unavailable: "not_leader" };
