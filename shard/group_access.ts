import type {
  CommandResult,
  MaybePromise,
  ReadRequest,
  ReadResult,
  Unavailable,
  Watcher,
} from "../group/mod.ts";
import type { Command, StreamKey } from "../stream/mod.ts";
import type { FieldsOf, QuestionName, ResultOf } from "./rpc/questions.ts";

/** Access to groups: those of a shard, a node or the whole cluster. */
export interface GroupAccess {
  readonly groupCount: number;
  /** Proposes a command to a group. `done` is called once, when it was applied or refused. */
  propose(group: number, command: Command, done: (result: CommandResult) => void): void;
  /** {@linkcode GroupAccess.propose} as a promise. */
  submit(group: number, command: Command): Promise<CommandResult>;
  /**
   * Reads one stream. With a watcher, it also begins a watch if the result says `isWatched`, which a
   * successful `watchRequest()` always does. Events can arrive before the result.
   */
  read(group: number, request: ReadRequest, watcher?: Watcher): MaybePromise<ReadResult>;
  /** Asks a question, see `rpc/questions.ts`. */
  ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): MaybePromise<ResultOf<Q> | Unavailable>;
  /** Asks the replica on one node. Only the access to a whole cluster can do that. */
  askNode?<Q extends QuestionName>(
    node: number,
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): Promise<ResultOf<Q> | Unavailable>;
  /** Whether a watch that was lost may continue on another node. */
  readonly continues?: boolean;
  /** Stops watching. */
  unwatch(group: number, key: StreamKey, watcher: Watcher): void;
}
