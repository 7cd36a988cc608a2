import { invariant } from "../invariant.ts";
import { entrySize } from "../log/entry_size.ts";
import { everyMember } from "../membership.ts";
import type { InstallSnapshot, Message as CoreMessage } from "../messages.ts";
import type { Ready } from "../outbox.ts";
import { type Proposed, Raft, type Refused } from "../raft.ts";
import type { HaltReason, SnapshotMark } from "../types.ts";
import type {
  Failed,
  Member,
  MemberOptions,
  Message,
  Ok,
  Outcome,
  StateMachine,
  Status,
} from "./api.ts";
import { areSame, describeConflict, reactionToStranger } from "./founders.ts";
import {
  configOf,
  type Settings,
  settingsOf,
  WAITING_BYTES_MAX,
  WAITING_ENTRIES_MAX,
} from "./options.ts";
import { Proposals } from "./proposals.ts";
import { Reads } from "./reads.ts";
import { fieldOf, isIdSet } from "./shapes.ts";
import { type Snapshot, StoredLog } from "./stored_log.ts";
import { type Content, isKnownType, unwrap, wrap } from "./wire.ts";

const HALTS: Record<HaltReason, string> = {
  lost_here: "this member's storage has lost entries; replace it with a member with a new id",
  lost_elsewhere: "the leader lacks committed entries that this member has; keep its storage",
};

/**
 * Starts a member of a Raft group, or restarts it from its storage.
 *
 * @throws {TypeError} if an option is wrong, or the records are damaged or another member's
 */
export async function startMember<Result>(options: MemberOptions<Result>): Promise<Member<Result>> {
  const settings = settingsOf(options);
  const { group, id, voters, storage, stateMachine } = settings;
  const log = new StoredLog(group, id);
  let snapshot = log.load(await storage.load());
  if (snapshot === undefined) {
    if (voters.length > 0) log.founders = voters.toSorted();
    const membership = { voters: [...voters], outgoing: [], learners: [] };
    snapshot = { mark: { index: 0, term: 0, membership }, state: serialize(stateMachine) };
    await storage.replace(log.compact(snapshot));
  } else {
    synchronous(stateMachine.restore(snapshot.state), "restore");
  }
  return new Driver(settings, log, snapshot);
}

function serialize(stateMachine: StateMachine<unknown>): string {
  const state = stateMachine.snapshot();
  if (typeof state !== "string") throw new TypeError("raft: snapshot() must return a string");
  return state;
}

function synchronous<T>(result: T, method: string): T {
  if (typeof fieldOf(result, "then") !== "function") return result;
  throw new TypeError(`raft: ${method}() must be synchronous`);
}

/**
 * Runs the loop of `../mod.ts`. The public methods only pass input to the core. All callbacks run
 * in a later microtask, so they can call the member again, and input is written in batches.
 */
class Driver<Result> implements Member<Result> {
  readonly closed: Promise<void>;
  readonly #settings: Settings<Result>;
  readonly #raft: Raft<string>;
  readonly #log: StoredLog;
  readonly #proposals = new Proposals();
  readonly #reads = new Reads();
  /**
   * The serialized state of each received snapshot, until Raft installs or discards the
   * snapshot.
   */
  readonly #received = new WeakMap<SnapshotMark, string>();
  /** For each member that was sent a snapshot: the time after which the snapshot counts as lost. */
  readonly #snapshotsDueMs = new Map<string, number>();
  readonly #end = Promise.withResolvers<void>();

  #unwritten: Ready<string>[] = [];
  #writing: Promise<void> | undefined;
  /** When the write in progress counts as hung; Infinity if there is none. */
  #writeDueMs = Infinity;
  /** Total size of the commands that were proposed on this member, and aren't stored yet. */
  #unstoredBytes = 0;
  /** Counts the attempts to hand over the leadership, so that each asks another voter. */
  #handOvers = 0;
  /**
   * Index of the last entry in the state machine. The core's applied index can be ahead of this,
   * because it includes a received snapshot before the state machine has restored it.
   */
  #appliedIndex: number;
  #snapshotBytes: number;
  #bytesSinceSnapshot = 0;
  #isScheduled = false;
  #isClosed = false;

  constructor(settings: Settings<Result>, log: StoredLog, { mark, state }: Snapshot) {
    const { hardState, entries } = log;
    this.closed = this.#end.promise;
    this.#settings = settings;
    this.#log = log;
    this.#raft = new Raft({ ...configOf(settings), hardState, snapshot: mark, entries });
    this.#appliedIndex = mark.index;
    this.#snapshotBytes = state.length;
    // This only has an effect on a sole voter, which needn't wait for an election timeout.
    this.#raft.campaign();
    this.#schedule();
  }

  tick(): void {
    if (this.#isClosed) return;
    const nowMs = this.#settings.now();
    this.#raft.tick(nowMs);
    this.#proposals.expire(nowMs);
    this.#reads.expire(nowMs, this.#failed("timeout"));
    for (const [to, dueMs] of this.#snapshotsDueMs) {
      if (dueMs > nowMs) continue;
      this.#snapshotsDueMs.delete(to);
      this.#raft.reportSnapshot(to, false);
    }
    if (nowMs >= this.#writeDueMs) this.#handOver(nowMs);
    this.#schedule();
  }

  /**
   * Transfers the leadership to another voter, because a write to the storage hangs. Such a leader
   * can't apply entries, but its heartbeats would keep the others from electing a new one.
   */
  #handOver(nowMs: number): void {
    const { id, electionTimeoutMs } = this.#settings;
    const others = this.#raft.membership.voters.filter((voter) => voter !== id);
    const to = others[this.#handOvers++ % others.length];
    if (this.#raft.role === "leader" && to !== undefined) this.#raft.transferLeadership(to);
    this.#writeDueMs = nowMs + electionTimeoutMs;
  }

  receive(message: Message): void {
    const { group, id, now } = this.#settings;
    let content = unwrap(message, group, id);
    if (this.#isClosed) return;
    const ours = this.#log.founders, theirs = content.founders;
    if (ours && theirs && !areSame(ours, theirs)) return this.#onStranger(content, ours, theirs);
    this.#checkPossible(content);
    if (content.type === "snapshot") {
      // Copy the mark to get a unique key for `#received`: the same message object can arrive again
      // before its snapshot is stored.
      const mark = { ...content.mark };
      this.#received.set(mark, content.state);
      content = { ...content, mark };
    }
    try {
      const wasEmpty = this.#raft.lastIndex === 0;
      this.#raft.step(content, now());
      // Only the source of a member's first entries proves which group its log belongs to.
      if (wasEmpty && this.#raft.lastIndex > 0) this.#log.founders ??= theirs;
      const { halted } = this.#raft;
      if (halted !== undefined) throw new Error(`raft: ${HALTS[halted]}`);
      this.#schedule();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Handles a message from a group with the same name, but other founders. */
  #onStranger(content: Content, ours: readonly string[], theirs: readonly string[]): void {
    const reaction = reactionToStranger(this.#raft, content, theirs, this.#settings);
    if (reaction === "ignore") return;
    const conflict = describeConflict(this.#settings.group, content, ours, theirs);
    if (reaction === "throw") throw new TypeError(conflict);
    this.#fail(new Error(conflict));
  }

  /** Rejects the messages that a leader can only get if the group is set up wrongly. */
  #checkPossible(content: Content): void {
    const { role, term, lastIndex } = this.#raft;
    if (role !== "leader" || content.term !== term) return;
    if (["append", "commit", "heartbeat", "snapshot"].includes(content.type)) {
      throw new TypeError(`raft: "${content.from}" also leads; did it start with other voters?`);
    }
    if (content.type === "append_ack" && content.match > lastIndex) {
      throw new TypeError(`raft: "${content.from}" acknowledges entries that don't exist`);
    }
  }

  propose(command: string): Promise<Outcome<Result>> {
    if (typeof command !== "string") throw new TypeError("raft: a command must be a string");
    return this.#submit(() => this.#raft.propose(command), command.length);
  }

  changeMembership(
    members: { readonly voters: readonly string[]; readonly learners?: readonly string[] },
  ): Promise<Outcome<void>> {
    const { voters, learners = [] } = members;
    if (
      !isIdSet(voters) || !isIdSet(learners) || voters.length === 0 ||
      learners.some((id) => voters.includes(id))
    ) {
      throw new TypeError("raft: a membership needs at least one voter, and each id only once");
    }
    return this.#submit(() => this.#raft.proposeMembership({ voters, learners }));
  }

  #submit<Value>(append: () => Proposed | Refused, bytes = 0): Promise<Outcome<Value>> {
    if (this.#isClosed) return Promise.resolve(this.#failed("closed"));
    const { role, lastIndex, stableIndex } = this.#raft;
    // Limit the entries that wait for the leader's own disk. The core only limits uncommitted
    // entries, and the followers can keep committing while the leader's disk hangs.
    const isBacklogged = lastIndex - stableIndex >= WAITING_ENTRIES_MAX ||
      this.#unstoredBytes >= WAITING_BYTES_MAX;
    if (role === "leader" && isBacklogged) return Promise.resolve(this.#failed("busy"));
    const result = append();
    if ("refused" in result) {
      const { refused } = result;
      const reason = refused === "not_leader" || refused === "unchanged" ? refused : "busy";
      return Promise.resolve(this.#failed(reason));
    }
    this.#unstoredBytes += bytes;
    this.#schedule();
    return this.#proposals.add(result, this.#dueMs());
  }

  read<Value>(query: () => Value): Promise<Ok<Value> | Failed> {
    if (typeof query !== "function") throw new TypeError("raft: a query must be a function");
    if (this.#isClosed) return Promise.resolve(this.#failed("closed"));
    this.#schedule();
    return this.#reads.add(query, this.#dueMs());
  }

  transferLeadership(to: string): boolean {
    if (this.#isClosed) return false;
    this.#schedule();
    return this.#raft.transferLeadership(to) === undefined;
  }

  status(): Status {
    const { term, membership, lastIndex } = this.#raft;
    const voters = [...new Set([...membership.voters, ...membership.outgoing])];
    const learners = membership.learners.filter((id) => !voters.includes(id));
    const lag = new Map<string, number>();
    for (const id of everyMember(membership)) {
      const progress = this.#raft.progress(id);
      if (progress === undefined) continue;
      lag.set(id, progress.match === 0 ? Infinity : lastIndex - progress.match);
    }
    return { leader: this.#leader, term, voters, learners, appliedIndex: this.#appliedIndex, lag };
  }

  async close(): Promise<void> {
    this.#stop();
    await this.#writing;
    this.#end.resolve();
  }

  #stop(): void {
    this.#isClosed = true;
    this.#unwritten = [];
    this.#proposals.expire(Infinity);
    this.#reads.expire(Infinity, this.#failed("closed"));
  }

  #fail(error: unknown): void {
    this.#stop();
    this.#end.reject(error);
  }

  #failed(reason: Failed["reason"]): Failed {
    return { status: "failed", reason, leader: this.#leader };
  }

  get #leader(): string | undefined {
    return this.#isClosed ? undefined : this.#raft.leader;
  }

  #dueMs(): number {
    return this.#settings.now() + this.#settings.requestTimeoutMs;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    Promise.resolve().then(() => {
      this.#isScheduled = false;
      try {
        if (!this.#isClosed) this.#turn();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  #turn(): void {
    const raft = this.#raft;
    this.#apply();
    this.#reads.advance(raft, this.#appliedIndex, this.#settings.now());
    const ready = raft.ready();
    if (ready?.durable) this.#unwritten.push(ready);
    for (const message of ready?.messages ?? []) this.#send(message);
    if (raft.hasReads || raft.hasReady) this.#schedule();
    if (this.#writing !== undefined || this.#isClosed) return;

    const snapshot = this.#dueSnapshot();
    if (snapshot === undefined && this.#unwritten.length === 0) return;
    const bytes = this.#unstoredBytes;
    this.#writeDueMs = this.#dueMs();
    this.#writing = this.#write(this.#unwritten.splice(0), snapshot)
      .catch((error) => this.#fail(error))
      .finally(() => {
        this.#writing = undefined;
        this.#writeDueMs = Infinity;
        this.#unstoredBytes -= bytes;
        this.#schedule();
      });
  }

  #apply(): void {
    const { stateMachine } = this.#settings;
    for (const entry of this.#raft.takeCommitted()) {
      if (this.#isClosed) return;
      const value = entry.kind === "command"
        ? synchronous(stateMachine.apply(entry.payload), "apply")
        : undefined;
      this.#appliedIndex = entry.index;
      this.#bytesSinceSnapshot += entrySize(entry);
      this.#raft.applied(entry.index);
      this.#proposals.applied(entry, value, this.#raft.leader);
    }
  }

  /**
   * Takes a snapshot once the log has grown by more than the last snapshot's size, and a
   * minimum.
   */
  #dueSnapshot(): Snapshot | undefined {
    const { snapshotAfterBytes, stateMachine } = this.#settings;
    const isDue = this.#bytesSinceSnapshot > Math.max(snapshotAfterBytes, this.#snapshotBytes);
    if (!isDue || this.#raft.installing) return undefined;
    const mark = this.#raft.markAt(this.#appliedIndex);
    // Take no snapshot while the membership is empty. A joining member only learns the membership
    // from the entry that adds it.
    if (mark.membership.voters.length === 0) return undefined;
    return { mark, state: serialize(stateMachine) };
  }

  /** Stores a batch as one record, and only then sends the messages that depend on it. */
  async #write(batch: readonly Ready<string>[], own: Snapshot | undefined): Promise<void> {
    const { storage, stateMachine } = this.#settings;
    const record = this.#log.add(batch);
    const installed = this.#installedBy(batch);
    const snapshot = installed ?? own;
    if (snapshot === undefined) {
      await storage.append(record);
    } else {
      this.#snapshotBytes = snapshot.state.length;
      this.#bytesSinceSnapshot = 0;
      await storage.replace(this.#log.compact(snapshot));
    }
    if (this.#isClosed) return;

    if (installed !== undefined) {
      synchronous(stateMachine.restore(installed.state), "restore");
      this.#appliedIndex = installed.mark.index;
      this.#proposals.skipTo(installed.mark.index);
    } else if (own !== undefined) {
      // Only release entries that a snapshot covers. The core then never asks to read entries back
      // from the storage.
      this.#raft.compact(own.mark);
      this.#raft.release(own.mark.index);
    }
    // `stable()` extends the election timeout by the write's duration, so it needs the time.
    this.#raft.tick(this.#settings.now());
    for (const message of this.#raft.stable(batch)) this.#send(message);
  }

  #installedBy(batch: readonly Ready<string>[]): Snapshot | undefined {
    const mark = batch.findLast(({ snapshot }) => snapshot !== undefined)?.snapshot;
    if (mark === undefined) return undefined;
    const state = this.#received.get(mark);
    invariant(state !== undefined, "a snapshot arrives with its state");
    this.#received.delete(mark);
    return { mark, state };
  }

  #send(message: CoreMessage<string>): void {
    if (this.#isClosed || !isKnownType(message.type)) return;
    const content = message.type === "snapshot" ? this.#withState(message) : message as Content;
    if (content === undefined) return;
    const { send, group } = this.#settings;
    // Ignore errors of the transport, because Raft retransmits lost messages.
    new Promise((resolve) => resolve(send(wrap(content, group, this.#log.founders)))).catch(
      () => {},
    );
  }

  /**
   * Serializes the current state into a snapshot message. Doing this on demand means that no
   * snapshot has to stay in memory or be read back from the storage.
   */
  #withState(message: InstallSnapshot): Content | undefined {
    const raft = this.#raft;
    if (raft.role !== "leader" || raft.term !== message.term) return undefined;
    const mark = raft.markAt(this.#appliedIndex);
    raft.beginSnapshot(message.to, mark);
    this.#snapshotsDueMs.set(message.to, this.#dueMs());
    return { ...message, mark, state: serialize(this.#settings.stateMachine) };
  }
}
