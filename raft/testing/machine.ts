/**
 * A member for tests: the Raft core, a disk that loses unsynced writes in a crash, and a state
 * machine that is a list of strings.
 *
 * @module
 */

import {
  type Entry,
  type Fetch,
  type HardState,
  type MemberId,
  type Message,
  type Payload,
  Raft,
  type RaftConfig,
  type ReadIndexResult,
  type Ready,
  type SnapshotMark,
} from "../mod.ts";

import { entrySize } from "../log/entry_size.ts";

/** A command that is a text. */
export class Text implements Payload {
  readonly text: string;
  readonly length: number;
  constructor(text: string) {
    this.text = text;
    this.length = text.length;
  }
}

/** A message, with the content of a RaftSnapshot if it needs one. */
export interface Packet {
  readonly message: Message<Text>;
  readonly state?: readonly string[];
  /** Whether this is a heartbeat that idle groups share (coalesced), or the reply to one. */
  readonly isCoalesced?: true;
}

/** A member's durable state, which survives a crash. */
export interface Disk {
  hardState: HardState;
  snapshot: SnapshotMark;
  snapshotState: readonly string[];
  /** The log, beginning at `snapshot.index + 1`. */
  entries: Entry<Text>[];
  /** The commit index, which is only stored now and then. */
  committed: number;
}

/** Settings of the core that tests can choose. */
export type Settings = Omit<
  RaftConfig<Text>,
  "id" | "hardState" | "snapshot" | "entries" | "committed" | "nowMs"
>;

/** Small values, so that tests reach the limits. */
export const SETTINGS: Settings = {
  electionTimeoutMs: 100,
  heartbeatIntervalMs: 20,
  leaseDriftMs: 10,
  inflightEntriesMax: 64,
  inflightBytesMax: 16384,
  messageBytesMax: 4096,
  uncommittedEntriesMax: 1024,
  uncommittedBytesMax: 1 << 20,
  retainedBytesMax: 4096,
  followingBytesMax: 4096,
  catchUpBytesMax: 1 << 20,
  random: () => 0,
  readLease: true,
};

/** The disk of a member that starts for the first time. */
export function emptyDisk(voters: readonly MemberId[], learners: readonly MemberId[] = []): Disk {
  return {
    hardState: { term: 0, votedFor: undefined },
    snapshot: { index: 0, term: 0, membership: { voters, outgoing: [], learners } },
    snapshotState: [],
    entries: [],
    committed: 0,
  };
}

/** One run of a member, from its start until it crashes. */
export class Machine {
  readonly id: MemberId;
  readonly disk: Disk;
  readonly raft: Raft<Text>;
  /** The batches of work that were taken from Raft, but aren't durable yet, oldest first. */
  readonly outstanding: Ready<Text>[] = [];
  state: string[];
  readonly reads: ReadIndexResult[] = [];
  readonly fetches: Fetch[] = [];
  /** Received RaftSnapshots that are not installed yet, by index. */
  readonly #staged = new Map<number, readonly string[]>();

  constructor(id: MemberId, disk: Disk, settings: Settings, nowMs: number) {
    this.id = id;
    this.disk = disk;
    this.raft = new Raft({
      ...settings,
      id,
      nowMs,
      hardState: disk.hardState,
      snapshot: disk.snapshot,
      entries: disk.entries,
      committed: disk.committed,
    });
    this.state = [...disk.snapshotState];
  }

  #pack(messages: readonly Message<Text>[]): Packet[] {
    return messages.map((message) => {
      if (message.type !== "snapshot") return { message };
      const { snapshot, snapshotState } = this.disk;
      this.raft.beginSnapshot(message.to, snapshot);
      return { message: { ...message, mark: snapshot }, state: snapshotState };
    });
  }

  /**
   * Returns the heartbeats that are due, of the kind that idle groups send together
   * (coalesced).
   */
  coalesce(nowMs: number): Packet[] {
    const { id, raft } = this;
    const { term, commitIndex } = raft;
    return raft.coalesced.begin(nowMs).map(({ id: to, match }) => {
      const commit = Math.min(commitIndex, match);
      const message = { type: "heartbeat", from: id, to, term, round: 0, sentMs: nowMs, commit };
      return { message: message as Message<Text>, isCoalesced: true };
    });
  }

  /** Handles a coalesced heartbeat or its response. Returns the packet to send, if there is one. */
  #hearCoalesced({ message }: Packet, nowMs: number): Packet | undefined {
    const { from, to, term } = message;
    const { coalesced } = this.raft;
    if (message.type === "heartbeat_response") {
      coalesced.confirmed(from, term, message.sentMs, nowMs);
    } else if (message.type === "heartbeat") {
      const { commit, sentMs } = message;
      if (!coalesced.hear(from, term, commit, nowMs)) return this.receive({ message }, nowMs);
      return {
        message: {
          ...message,
          type: "heartbeat_response",
          from: to,
          to: from,
          sentMs,
          full: false,
        },
        isCoalesced: true,
      };
    }
    return undefined;
  }

  /** Delivers a packet. Returns a reply that bypasses the next `Ready`, if there is one. */
  receive(packet: Packet, nowMs: number): Packet | undefined {
    if (packet.isCoalesced) return this.#hearCoalesced(packet, nowMs);
    if (packet.message.type === "snapshot" && packet.state !== undefined) {
      this.#staged.set(packet.message.mark.index, packet.state);
    }
    this.raft.step(packet.message, nowMs);
    return undefined;
  }

  /** Takes a `Ready`. The packets can be sent at once. */
  takeReady(): { ready: Ready<Text>; packets: Packet[] } | undefined {
    if (!this.raft.hasReady) return undefined;
    const ready = this.raft.ready();
    this.fetches.push(...this.raft.takeFetches());
    if (ready === undefined) return undefined;
    if (ready.durable) this.outstanding.push(ready);
    return { ready, packets: this.#pack(ready.messages) };
  }

  #write(ready: Ready<Text>, entriesMax: number): void {
    const { disk } = this;
    if (ready.hardState !== undefined) disk.hardState = ready.hardState;
    if (ready.snapshot !== undefined) {
      const state = this.#staged.get(ready.snapshot.index);
      if (state === undefined) throw new Error("a RaftSnapshot without bytes");
      disk.snapshot = ready.snapshot;
      disk.snapshotState = state;
      disk.entries = [];
    }
    // Ignore entries whose write was in flight when the state was dropped.
    if (disk.snapshot.dropped) return;
    for (const entry of ready.entries.slice(0, entriesMax)) {
      disk.entries.length = Math.min(disk.entries.length, entry.index - disk.snapshot.index - 1);
      if (entry.index !== disk.snapshot.index + disk.entries.length + 1) {
        throw new Error(`a gap on disk before ${entry.index}`);
      }
      disk.entries.push(entry);
    }
  }

  /** Makes the `count` oldest writes durable together. Returns messages that waited for them. */
  completeOldest(count = 1): Packet[] {
    const batch = this.outstanding.splice(0, count);
    for (const ready of batch) {
      this.#write(ready, Infinity);
      if (ready.snapshot !== undefined) this.state = [...this.disk.snapshotState];
    }
    return this.#pack(this.raft.stable(batch));
  }

  apply(limit?: number): readonly Entry<Text>[] {
    const entries = this.raft.takeCommitted(limit);
    for (const entry of entries) {
      if (entry.kind === "command") this.state.push(entry.payload.text);
    }
    const last = entries[entries.length - 1];
    if (last !== undefined) this.raft.applied(last.index);
    this.reads.push(...this.raft.takeReads());
    return entries;
  }

  /** Writes a durable RaftSnapshot of the applied state. Entries in memory stay. */
  snapshot(): void {
    const { raft, disk } = this;
    if (raft.appliedIndex <= disk.snapshot.index) return;
    const mark = raft.markAt(raft.appliedIndex);
    disk.entries = disk.entries.filter((entry) => entry.index > mark.index);
    disk.snapshot = mark;
    disk.snapshotState = [...this.state];
    raft.compact(mark);
  }

  /**
   * Drops the state of a removed member, if Raft allows that yet. Returns the metadata of the empty
   * RaftSnapshot that replaces the state.
   */
  leave(): SnapshotMark | undefined {
    const { raft, disk } = this;
    const mark = raft.leaving;
    if (mark === undefined) return undefined;
    disk.snapshot = mark;
    disk.snapshotState = [];
    disk.entries = [];
    this.#staged.set(mark.index, []);
    raft.drop();
    return mark;
  }

  /** Provides the requested entries from the journal: up to the size limit, but at least one. */
  provide(fetch: Fetch): void {
    const start = fetch.from - this.disk.snapshot.index - 1;
    const found = start < 0 ? [] : this.disk.entries.slice(start, start + 1);
    let bytes = found.reduce((sum, entry) => sum + entrySize(entry), 0);
    for (
      const entry of this.disk.entries.slice(start + 1, start + 1 + fetch.through - fetch.from)
    ) {
      bytes += entrySize(entry);
      if (found.length === 0 || bytes > fetch.bytesMax) break;
      found.push(entry);
    }
    this.raft.provide(fetch, found.length === 0 ? undefined : found);
  }

  /**
   * Simulates a crash. `survives` is the number of in-flight writes that reached the disk.
   * `torn` is the number of entries of the next write that did, or undefined if no part did.
   */
  crash(survives: number, torn: number | undefined): Disk {
    for (const ready of this.outstanding.slice(0, survives)) this.#write(ready, Infinity);
    const next = this.outstanding[survives];
    if (torn !== undefined && next !== undefined) this.#write(next, torn);
    return this.disk;
  }
}
