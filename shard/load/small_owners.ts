/**
 * Who may use the memory above the limit for the state, so that one user can't take it from all others.
 *
 * A leader doesn't know who has sent a command, so this goes by paths, like the turns of folds. Users
 * can make up folders below their own, so a higher level must have more room than any lower one.
 *
 * @module
 */

import { ownerOf } from "../../io/fair_queue.ts";
import { type Command, type GroupState, takesLessThan } from "../../stream/mod.ts";
import { promisedBytesOf } from "./lasting_growth.ts";

/** The rank of a bucket that has little. Its folders have one less, and theirs one less again. */
const BUCKET_RANK = 3;

/** An owner has little with less than this part of the limit, which its groups divide. */
const LITTLE_PART = 1 / 256;
/** In one group, that is at least a few streams, and few enough to count them for each command. */
const LITTLE_BYTES_MIN = 4 * 1024;
const LITTLE_BYTES_MAX = 128 * 1024;

/** What a command in progress counts as, besides its positions. */
const COMMAND_BYTES = 1024;

/** Admits the commands of buckets and folders that have little. */
export class SmallOwners {
  readonly #groupCount: number;
  /** Bytes of the commands in progress, by group and owner. */
  readonly #promised = new Map<string, number>();

  constructor(groupCount: number) {
    this.#groupCount = groupCount;
  }

  /**
   * Admits a command if it is for an owner of at least this rank that has little. Call the result when
   * the command has ended.
   *
   * @param stateBytesMax the limit of the node that is full
   */
  admit(
    state: GroupState,
    command: Command,
    rank: number,
    stateBytesMax: number,
  ): (() => void) | undefined {
    if (rank > BUCKET_RANK) return undefined;
    if (command.type === "intend_bucket") return () => {};
    // Modules are large, and belong to no folder.
    const hasModule = command.type === "fold" && command.body !== undefined;
    if (!("key" in command) || hasModule) return undefined;
    // A folder has no more than those above it, so the lowest one that counts decides.
    const names = ownerOf(command.key).slice(0, -1).slice(0, BUCKET_RANK - rank + 1);
    const prefix = `${names.join("/")}/`, owner = `${state.group}/${prefix}`;
    const share = stateBytesMax * LITTLE_PART / this.#groupCount;
    const little = Math.min(Math.max(share, LITTLE_BYTES_MIN), LITTLE_BYTES_MAX);
    const left = little - (this.#promised.get(owner) ?? 0);
    if (left <= 0 || !takesLessThan(state, prefix, left)) return undefined;
    const bytes = COMMAND_BYTES + promisedBytesOf(state, command);
    this.#count(owner, bytes);
    return () => this.#count(owner, -bytes);
  }

  #count(owner: string, bytes: number): void {
    const sum = (this.#promised.get(owner) ?? 0) + bytes;
    if (sum > 0) this.#promised.set(owner, sum);
    else this.#promised.delete(owner);
  }
}
