/**
 * Checks state machine safety (figure 3 of the paper): all nodes apply the same command at an
 * index, also after a restart. Their state must equal that of a replica which has applied the
 * complete log without ever using a RaftSnapshot.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type { Group } from "../../../group/mod.ts";
import {
  type Command,
  encodeHeader,
  GroupState,
  newSlab,
  type Outcome,
  sliceOf,
} from "../../../stream/mod.ts";
import { weighMessage } from "../../../stream/later/message.ts";
import { overheadOfStream } from "../../../stream/write/overhead.ts";
import { Violation } from "../violation.ts";

/** The hashes of states are compared each time after this number of entries. */
const HASHED_EVERY = 32;

/** An applied command and its result. */
interface Applied {
  readonly command: Command;
  readonly stampMs: number;
  readonly term: number | undefined;
  /** Checksum of the command's header and body. */
  readonly sum: number;
  readonly outcome: string;
  /** Hash of the state after the command, only for some indexes. */
  readonly hash: string | undefined;
}

interface Reference {
  readonly group: number;
  readonly formation: string;
  readonly state: GroupState;
  readonly log: Map<number, Applied>;
  /** An earlier state. It applies more entries when a later one is needed. */
  past: GroupState;
}

/** Callbacks for other checkers. */
export interface ReplicaLook {
  /** A replica is the first one that has applied a command. `state` is its state after that. */
  applied?(group: number, command: Command, state: GroupState): void;
  /** A replica has started, or has replaced its state with that of a RaftSnapshot. */
  began?(group: Group, state: GroupState): void;
}

/** Checks the commands that groups apply, and applies them to its own replicas. */
export class ReplicaChecker {
  /** The first problem. It isn't thrown there, because the server would handle the error. */
  failure: Violation | undefined;
  readonly #references = new Map<number, Reference>();
  readonly #look: ReplicaLook;
  readonly #replaying = new WeakSet<GroupState>();

  constructor(look: ReplicaLook = {}) {
    this.#look = look;
  }

  /** Starts checking a state before its journal is read. It must be that of a RaftSnapshot. */
  replaying(state: GroupState, formation: string): void {
    this.#watch(state.group, state, this.#of(state.group, formation));
    this.#replaying.add(state);
  }

  /** Starts checking a group. It must not have applied anything since its journal was read. */
  attach(group: Group, formation: string): void {
    const reference = this.#of(group.id, formation);
    let { state } = group;
    if (!this.#replaying.delete(state)) this.#watch(group.id, state, reference);
    this.#look.began?.(group, state);
    // A RaftSnapshot of another replica arrives as a new state, which can apply more immediately.
    Object.defineProperty(group, "state", {
      get: () => state,
      set: (next: GroupState) => {
        state = next;
        this.#watch(group.id, state, reference);
        this.#look.began?.(group, state);
      },
    });
  }

  /** Call this after a single node has started. It must have everything that was ever applied. */
  recovered(groups: readonly Group[]): void {
    for (const group of groups) {
      const reference = this.#references.get(group.id);
      if (reference === undefined) continue;
      if (group.state.index < reference.state.index) {
        throw new Violation(
          "replicas",
          `group ${group.id} came back at ${group.state.index}; ` +
            `${reference.state.index} had been applied and answered`,
        );
      }
      this.#compare(group, reference);
    }
  }

  /** Whether the group has applied everything that any of its replicas has applied. */
  isCurrent(group: Group): boolean {
    return group.state.index >= (this.#references.get(group.id)?.state.index ?? 0);
  }

  /** Returns the index and group time of the last command that any replica has applied. */
  applied(group: number): { readonly index: number; readonly stampMs: number } {
    return this.#references.get(group)?.state ?? { index: 0, stampMs: 0 };
  }

  /** Compares the states with the references, also after exporting and importing them. */
  async compare(groups: readonly Group[]): Promise<void> {
    for (const group of groups) {
      const reference = this.#references.get(group.id);
      if (reference === undefined) continue;
      this.#compare(group, reference);
      const imported = await GroupState.import(reference.state.export(), {
        group: group.id,
        formation: reference.formation,
        allocate: newSlab,
      });
      if (imported.stateHash() !== reference.state.stateHash()) {
        throw new Violation("replicas", `group ${group.id} is another one after export and import`);
      }
      for (const state of [group.state, imported]) {
        for (const bucket of state.buckets.records()) {
          if (
            bucket.overhead !==
            state.streams.values().filter((one) => one.bucket === bucket).reduce(
              (sum, one) => sum + overheadOfStream(one),
              0,
            )
          ) {
            throw new Violation("replicas", `the bucket ${bucket.id} has a wrong overhead`);
          }
          const sizes = [...state.streams.values()].filter((one) =>
            one.bucket === bucket && !one.softDeleted
          )
            .flatMap(({ tail, rare }) => [
              tail - (rare?.earliest ?? 0),
              ...[rare?.snapshot, rare?.checkpoint, ...rare?.pending ?? []].map((one) =>
                one?.length ?? 0
              ),
            ]);
          for (const message of state.waiting.byStream.all()) {
            if (message.stream.bucket === bucket) sizes.push(weighMessage(message));
          }
          if (bucket.bytes === sizes.reduce((sum, size) => sum + size, 0)) continue;
          throw new Violation("replicas", `the bucket ${bucket.id} has a wrong size`);
        }
      }
    }
  }

  /** Returns the state of a group after all entries that were ever applied. Don't change it. */
  latest(group: number): GroupState | undefined {
    return this.#references.get(group)?.state;
  }

  /** Returns the hash of a group's reference, to compare it with nodes that run elsewhere. */
  hashOf(group: number): string | undefined {
    return this.#references.get(group)?.state.stateHash();
  }

  /**
   * Checks the current state of the group, which must be an earlier state of the reference, and
   * then everything that the group applies.
   */
  #watch(group: number, state: GroupState, reference: Reference): void {
    if (state.index > reference.state.index) {
      const detail = `has a RaftSnapshot of ${state.index}; ${reference.state.index} was applied`;
      this.failure ??= new Violation("replicas", `group ${group} ${detail}`);
    } else if (state.index > 0 && state.stateHash() !== pastOf(reference, state.index)) {
      const detail = `took a RaftSnapshot of ${state.index} that is not what the log says`;
      this.failure ??= new Violation("replicas", `group ${group} ${detail}`);
    }
    const apply = state.apply.bind(state);
    state.apply = (command, index, stampMs, term) => {
      const copy = ownCopy(command);
      const outcome = apply(command, index, stampMs, term);
      this.#note(group, state, reference, { command: copy, index, stampMs, term, outcome });
      return outcome;
    };
  }

  #note(
    id: number,
    state: GroupState,
    reference: Reference,
    now: {
      command: Command;
      index: number;
      stampMs: number;
      term?: number | undefined;
      outcome: Outcome;
    },
  ): void {
    const { command, index, stampMs, term } = now;
    const sum = sumOf(command, stampMs);
    if (index > reference.state.index) {
      const outcome = JSON.stringify(reference.state.apply(command, index, stampMs, term));
      reference.state.changed.clear();
      const hash = index % HASHED_EVERY === 0 ? reference.state.stateHash() : undefined;
      reference.log.set(index, { command, stampMs, term, sum, outcome, hash });
      this.#look.applied?.(id, command, reference.state);
    }
    const known = reference.log.get(index);
    if (known === undefined || known.sum !== sum) {
      const detail = known === undefined ? "applies something late" : "has two commands";
      this.failure ??= new Violation("replicas", `group ${id} ${detail} at ${index}`);
      return;
    }
    const found = JSON.stringify(now.outcome);
    if (known.outcome !== found) {
      const detail = `answers ${found} at ${index}, the reference ${known.outcome}`;
      this.failure ??= new Violation("replicas", `group ${id} ${detail}`);
    }
    if (known.hash !== undefined && known.hash !== state.stateHash()) {
      this.failure ??= new Violation("replicas", `group ${id} at ${index} has another state`);
    }
  }

  #compare(group: Group, reference: Reference): void {
    if (group.state.index !== reference.state.index) {
      throw new Violation(
        "replicas",
        `group ${group.id} is at ${group.state.index}, its reference at ${reference.state.index}`,
      );
    }
    if (group.state.stateHash() !== reference.state.stateHash()) {
      throw new Violation(
        "replicas",
        `group ${group.id} at ${group.state.index} is not what its log says`,
      );
    }
  }

  #of(group: number, formation: string): Reference {
    const known = this.#references.get(group);
    if (known !== undefined && known.formation === formation) return known;
    if (known !== undefined && known.state.index > 0) {
      throw new Violation("replicas", "the data directory is another one than before");
    }
    const state = new GroupState({ group, formation });
    const reference = {
      group,
      formation,
      state,
      log: new Map(),
      past: new GroupState({ group, formation }),
    };
    this.#references.set(group, reference);
    return reference;
  }
}

/** Returns the hash of the state after all entries up to `index`. */
function pastOf(reference: Reference, index: number): string {
  const { group, state, log, formation } = reference;
  if (state.index === index) return state.stateHash();
  if (reference.past.index > index) {
    reference.past = new GroupState({ group, formation });
  }
  const { past } = reference;
  for (let at = past.index + 1; at <= index; at++) {
    const applied = log.get(at);
    if (applied === undefined) continue;
    past.apply(ownCopy(applied.command), at, applied.stampMs, applied.term);
    past.changed.clear();
  }
  return past.stateHash();
}

function ownCopy(command: Command): Command {
  if (!("body" in command) || command.body === undefined) return command;
  const { data, lengths } = command.body;
  const bytes = data.slab.bytes.slice(data.start, data.end);
  return { ...command, body: { data: sliceOf(bytes), lengths } };
}

function sumOf(command: Command, stampMs: number): number {
  const header = crc32(encodeHeader(command, stampMs));
  if (!("body" in command) || command.body === undefined) return header;
  const { slab, start, end } = command.body.data;
  return crc32(slab.bytes.subarray(start, end), header);
}
