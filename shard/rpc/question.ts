import type { Group, MaybePromise, Unavailable } from "../../group/mod.ts";
import { type Field, type Fields, type ObjectOf, record } from "../../stream/codec/fields.ts";
import type { RunningShard } from "../running_shard.ts";
import type { Shard } from "../shard.ts";

/** Checks a value that another node has sent. */
export type Validator = Pick<Field<unknown>, "accepts">;

/** A question with fields `F` and a result `A`. */
export interface Question<F, A> {
  /**
   * Who answers: only this node, any replica of the group, or only its leader. Default: the leader if
   * nodes send the question to each other, otherwise this node.
   */
  readonly by?: "node" | "replica";
  /** Set for questions that nodes send to each other. */
  readonly sent?: {
    readonly fields: Validator;
    /** Fields that have another name between nodes, which older releases expect. */
    readonly wireNames?: readonly (readonly [name: string, wireName: string])[];
    readonly result: Validator;
    /** Turns the result into a value that can be sent, if it isn't one. */
    readonly pack?: (result: A) => unknown;
    readonly unpack?: (sent: unknown) => A;
  };
  /** The version of the peer protocol that added it. Older nodes aren't asked. */
  readonly since?: number;
  /** Whether the question changes something. Without a result, its outcome is then unknown. */
  readonly changes?: boolean;
  readonly handle: (
    running: RunningShard,
    group: number,
    fields: F,
  ) => MaybePromise<A | Unavailable>;
}

/** A question that only the leader answers. */
export function toLeader<F extends Fields, A>(
  fields: F,
  result: Field<A>,
  reply: (group: Group, fields: ObjectOf<F>, shard: Shard) => A | Unavailable,
): Question<ObjectOf<F>, A> {
  return {
    sent: { fields: record(fields), result },
    handle({ shard }, group, fields) {
      const replica = shard.group(group);
      const leading = replica.lead();
      if (!(leading instanceof Promise)) return leading ?? reply(replica, fields, shard);
      return leading.then((failure) => failure ?? reply(replica, fields, shard));
    },
  };
}

/** A question that only this node answers, from its replica. */
export function toReplica<F, A>(
  reply: (group: Group, fields: F, shard: Shard) => MaybePromise<A | Unavailable>,
): Question<F, A> {
  return { handle: ({ shard }, group, fields) => reply(shard.group(group), fields, shard) };
}
