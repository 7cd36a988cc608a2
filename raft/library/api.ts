/**
 * The public types. They don't mention those of the core, so that the core is free to change.
 *
 * @module
 */

/** The state that a group replicates. All methods are synchronous. An error closes the member. */
export interface StateMachine<Result> {
  /**
   * Applies a committed command. State and result may only depend on the commands so far. After a
   * restart, the commands since the last snapshot are applied again. Return an error for a command
   * that is invalid: if it throws, it does so on every member, and again after each restart.
   */
  apply(command: string): Result;
  /** Serializes the whole state. */
  snapshot(): string;
  /** Replaces the whole state with a result of `snapshot()`, possibly another member's. */
  restore(snapshot: string): void;
}

/** Opaque data to store. Keep everything that `JSON.stringify()` keeps, and don't modify it. */
export interface StoredRecord {
  /** Version of the format. */
  readonly version: number;
}

/**
 * A member's durable list of records. Calls never overlap. A write may only return, or resolve,
 * when it is durable. After a crash, an unfinished write must have happened completely or not at
 * all. An error closes the member.
 */
export interface RaftStorage {
  /** Returns all records, oldest first; none at the first start. Called once, before any write. */
  load(): readonly StoredRecord[] | Promise<readonly StoredRecord[]>;
  /** Adds a record at the end. */
  append(record: StoredRecord): void | Promise<void>;
  /** Atomically replaces all records with this one, which contains a snapshot. */
  replace(record: StoredRecord): void | Promise<void>;
}

/**
 * A message between members. Its other fields are opaque. Preserve what `JSON.stringify()` does,
 * and don't modify it.
 */
export interface Message {
  /** The group of both members. */
  readonly group: string;
  /** Id of the sender. */
  readonly from: string;
  /** Id of the receiver. */
  readonly to: string;
}

/** Options of {@linkcode startMember}. */
export interface MemberOptions<Result> {
  /** Name of the group. Messages and records of other groups are rejected. */
  readonly group: string;
  /** Unique within the group. A member that has lost its storage needs a new id. */
  readonly id: string;
  /**
   * The voters of a new group, including `id`, and the same on each of them. Empty for a member
   * that joins an existing group. Only used while the storage is empty. They are recorded as the
   * group's founders, whose order doesn't matter.
   */
  readonly voters: readonly string[];
  /** The state machine to replicate. It must be in its initial state, the same on all members. */
  readonly stateMachine: StateMachine<Result>;
  /** Where this member stores its log. It must not be shared with another member. */
  readonly storage: RaftStorage;
  /**
   * Sends a message to {@linkcode Member.receive} of `message.to`. It may be lost, duplicated,
   * delayed or reordered. Errors and rejections count as a loss, and aren't reported.
   */
  readonly send: (message: Message) => unknown;
  /** A monotonic clock in milliseconds, such as `() => performance.now()`. */
  readonly now: () => number;
  /** Returns a number in [0, 1), like `Math.random`. The sequence must differ after a restart. */
  readonly random: () => number;
  /**
   * A follower campaigns after 1 to 1.6 times this long without a leader. A leader sends ten
   * heartbeats in this time. Default: 1000.
   */
  readonly electionTimeoutMs?: number | undefined;
  /**
   * How long a request waits for its outcome. A leader waits as long before it sends a snapshot
   * again, and for its storage before it hands over. Default: five election timeouts.
   */
  readonly requestTimeoutMs?: number | undefined;
  /**
   * A snapshot replaces the log when the applied entries exceed both this size and that of the last
   * snapshot. An entry counts as the `length` of its command plus 32. Default: 4 MiB.
   */
  readonly snapshotAfterBytes?: number | undefined;
}

/** The request has succeeded. */
export interface Ok<Value> {
  /** Tells the outcomes apart. */
  readonly status: "ok";
  /** What `apply()` or the query has returned. */
  readonly value: Value;
}

/** The request has had no effect and never will, so it is safe to retry. */
export interface Failed {
  /** Tells the outcomes apart. */
  readonly status: "failed";
  /**
   * - `not_leader`: this member doesn't lead, or the next leader has discarded the proposal
   * - `busy`: too many proposals are waiting, or the membership or leadership is changing
   * - `unchanged`: the requested membership is already in place
   * - `timeout`: a read wasn't confirmed within `requestTimeoutMs`
   * - `closed`: the member is closed
   */
  readonly reason: "not_leader" | "busy" | "unchanged" | "timeout" | "closed";
  /** The leader, as far as this member knows. */
  readonly leader: string | undefined;
}

/**
 * The proposal may be committed, now or later, or never. It has timed out, the member was closed,
 * or the member has skipped its entry by installing a snapshot. A retry can apply it twice.
 */
export interface Unknown {
  /** Tells the outcomes apart. */
  readonly status: "unknown";
}

/** How a proposal has ended. */
export type Outcome<Value> = Ok<Value> | Failed | Unknown;

/** A member's own view of its group, which can be out of date. */
export interface Status {
  /** Id of the leader, if it is known. */
  readonly leader: string | undefined;
  /** The latest term. */
  readonly term: number;
  /**
   * The voters of the newest membership, even if uncommitted. During a change, old and new
   * ones.
   */
  readonly voters: readonly string[];
  /** The members that get the log, but don't vote. */
  readonly learners: readonly string[];
  /** Index of the last entry that was applied to the state machine. */
  readonly appliedIndex: number;
  /**
   * On the leader: how many entries each other member lacks; Infinity until it has acknowledged one.
   * Empty on other members.
   */
  readonly lag: ReadonlyMap<string, number>;
}

/** A running member of a Raft group. */
export interface Member<Result> {
  /** Runs elections, heartbeats and timeouts. Call it at least ten times per election timeout. */
  tick(): void;
  /**
   * Handles a message. The sender needn't be in this member's membership, because it may have
   * joined while this member was down. Only the votes and acknowledgements of voters count.
   *
   * @throws {TypeError} if it is malformed, or for another member or group; it then has no effect
   */
  receive(message: Message): void;
  /**
   * Replicates a command. It is `ok` once it is committed and applied here. Only for the leader.
   *
   * @throws {TypeError} if the command isn't a string
   */
  propose(command: string): Promise<Outcome<Result>>;
  /**
   * A linearizable read, on any member: calls `query` once the state machine has every command that
   * was committed before this call. Rejects if `query` throws.
   */
  read<Value>(query: () => Value): Promise<Ok<Value> | Failed>;
  /**
   * Replaces all voters and learners. Once it is `ok`, removed members can be shut down. Add a member as a
   * learner first, and make it a voter when its `lag` is small. Only for the leader.
   *
   * @throws {TypeError} if there is no voter, or an id is empty or occurs twice
   */
  changeMembership(
    members: { readonly voters: readonly string[]; readonly learners?: readonly string[] },
  ): Promise<Outcome<void>>;
  /**
   * Asks another voter to take over, and returns whether the attempt has begun. Proposals are
   * `busy` until it succeeds, which takes a few round trips if the voter is up to date, or for one
   * election timeout. Only for the leader.
   */
  transferLeadership(to: string): boolean;
  /** Returns this member's view of the group. */
  status(): Status;
  /** Ends all requests and callbacks. Resolves when the storage is no longer in use. */
  close(): Promise<void>;
  /**
   * Resolves after {@linkcode close}. Rejects if the member has closed itself, because its storage
   * or state machine has failed, it has noticed a loss of committed entries, or a group with other
   * founders has added it. Unless you handle that, it ends the process, like any unhandled
   * rejection.
   */
  readonly closed: Promise<void>;
}
