import type { Group } from "../../group/mod.ts";
import type { Random } from "../../io/mod.ts";

/** A name for a new object, whose length is not known yet. */
export interface NewObjectName {
  readonly number: number;
  /** A random number, so that two leaders never give the same name to different objects. */
  readonly term: number;
}

/** Old releases use the leader's Raft term in names, which is much smaller. */
const TERM_MIN = 2 ** 32;
/** A random number of 52 bits. Together with `TERM_MIN`, it is still a safe integer. */
const TERM_COUNT = 2 ** 52;

/**
 * Whether the object was named by a release that doesn't announce itself to the store's other
 * users.
 */
export function isOfOldRelease({ term }: { readonly term: number }): boolean {
  return term < TERM_MIN;
}

/**
 * Names new objects of the groups led here.
 *
 * No two objects ever get the same name, whoever creates them: two nodes that both believe that
 * they lead, or two clusters that began as copies of each other and use one bucket. The number
 * alone can't prevent this, so a name also has a random part. Commands and keys call it `term`,
 * because it was the leader's term at first.
 */
export class ObjectNumbers {
  readonly #random: Pick<Random, "bytes">;
  /** By group: the last number, and the Raft term in which it was given. */
  readonly #given = new Map<number, { readonly number: number; readonly raftTerm: number }>();

  /** @param random must not repeat the numbers of other processes */
  constructor(random: Pick<Random, "bytes">) {
    this.#random = random;
  }

  /** A new name for an object of the group. This node must lead the group. */
  allocate(group: Group): NewObjectName {
    const { term: raftTerm } = group.status();
    const last = this.#given.get(group.id);
    const after = last?.raftTerm === raftTerm ? last.number + 1 : 0;
    const number = Math.max(group.state.cold.nextNumber, after);
    this.#given.set(group.id, { number, raftTerm });
    return { number, term: this.#newTerm() };
  }

  #newTerm(): number {
    const bytes = this.#random.bytes(8);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    return TERM_MIN + Number(view.getBigUint64(0) % BigInt(TERM_COUNT));
  }
}
