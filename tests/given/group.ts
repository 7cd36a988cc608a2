/**
 * A group in memory, whose turns are started by the test.
 *
 * @module
 */

import {
  type BootstrapBounds,
  type CommandResult,
  Group,
  type RaftMessage,
} from "../../group/mod.ts";
import { MemoryLog } from "../../storage/journal/mod.ts";
import type { ReadableLog, StoredEntryKind, StoredGroup } from "../../storage/types.ts";
import { type Command, GroupState, type Slice } from "../../stream/mod.ts";
import { SimClock } from "../sim/clock.ts";
import { SimRandom } from "../sim/random.ts";

/** A log that remembers each operation as a line of text. */
export class NotedLog implements ReadableLog {
  readonly lines: string[] = [];
  readonly entries: { index: number; term: number; kind: StoredEntryKind; payload: Slice }[] = [];
  readonly #log = new MemoryLog();

  reserve(length: number, own?: Slice): Slice {
    return this.#log.reserve(length, own);
  }

  sealEntry(
    payload: Slice,
    group: number,
    index: number,
    term: number,
    kind: StoredEntryKind,
  ): void {
    this.#log.sealEntry(payload, group, index, term, kind);
    this.lines.push(`${kind} ${index}`);
    this.entries.push({ index, term, kind, payload });
  }

  putHardState(_group: number, term: number, votedFor: string | undefined): void {
    this.lines.push(`term ${term} vote ${votedFor}`);
  }

  putSnapshotMark(
    _group: number,
    index: number,
    _term: number,
    replacesLog: boolean = false,
  ): void {
    this.lines.push(replacesLog ? `mark ${index} for all` : `mark ${index}`);
  }

  readEntries(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  flush(): undefined {
    this.lines.push("flush");
  }
}

/** Result of {@linkcode givenGroup}. */
export interface GivenGroup {
  readonly clock: SimClock;
  readonly log: NotedLog;
  readonly group: Group;
  /** Messages to other replicas. */
  readonly sent: RaftMessage[];
  /** How often the group has requested a turn. */
  turns: number;
  /** Proposes a command. The result is added to the returned array. */
  propose(command: Command): CommandResult[];
  turn(): void;
}

/** Creates an empty group, which is its own leader by default. */
export function givenGroup(
  options: {
    readonly clock?: SimClock;
    readonly stored?: StoredGroup;
    readonly state?: GroupState;
    readonly decodeOwn?: boolean;
    readonly idle?: boolean;
    readonly bootstraps?: BootstrapBounds;
    readonly voters?: readonly string[];
    readonly seed?: number;
  } = {},
): GivenGroup {
  const { clock = new SimClock(), stored, decodeOwn = false } = options;
  const log = new NotedLog();
  const sent: RaftMessage[] = [];
  const group = new Group({
    id: 0,
    member: "me",
    clock,
    random: new SimRandom(options.seed ?? 1),
    log,
    state: options.state ?? new GroupState({ group: 0, formation: "f0000000" }),
    snapshot: {
      index: 0,
      term: 0,
      membership: { voters: options.voters ?? ["me"], outgoing: [], learners: [] },
    },
    stored,
    onDirty: () => void given.turns++,
    turnNowMs: () => clock.monotonicMs(),
    send: (_, message) => void sent.push(message),
    onFatal(reason) {
      throw reason;
    },
    decodeOwn,
    readLease: true,
    retainedBytesMax: 1024 * 1024,
    followingBytesMax: 1024 * 1024,
    catchUpBytesMax: 1024 * 1024,
    bootstraps: options.bootstraps,
  });
  const given: GivenGroup = {
    clock,
    log,
    group,
    sent,
    turns: 0,
    propose(command) {
      const results: CommandResult[] = [];
      group.propose(command, (result) => results.push(result));
      return results;
    },
    turn: () => group.complete(group.absorb()),
  };
  if (options.idle) return given;
  group.time.follow(clock.wallMs());
  group.campaign();
  while (group.dirty) given.turn();
  return given;
}
