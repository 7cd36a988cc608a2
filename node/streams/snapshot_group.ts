import {
  type CommandResult,
  isUnknown,
  type MaybePromise,
  type Unavailable,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { GroupAccess, NewObjectName, ObjectGroup } from "../../shard/mod.ts";
import { type Command, withOwnBody } from "../../stream/mod.ts";
import { retryChange } from "../routing/retry.ts";

/** Represents a group while this node, leader or not, stores a snapshot, checkpoint or state in it. */
export class SnapshotGroup implements ObjectGroup {
  readonly id: number;
  readonly #access: GroupAccess;
  readonly #clock: Clock;

  constructor(id: number, access: GroupAccess, clock: Clock) {
    this.id = id;
    this.#access = access;
    this.#clock = clock;
  }

  name(): MaybePromise<NewObjectName | Unavailable> {
    return this.#access.ask(this.id, "object", {});
  }

  /** Submits a command, and retries after an unknown outcome. */
  submit(command: Command): Promise<CommandResult> {
    const attempt = () => this.#access.submit(this.id, withOwnBody(command));
    return retryChange(this.#clock, attempt, isUnknown);
  }
}
