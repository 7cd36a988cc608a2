import {
  type CommandResult,
  isUnknown,
  type MaybePromise,
  type Unavailable,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { GroupAccess, NewObjectName, ObjectGroup } from "../../shard/mod.ts";
import { type Command, SINCE, withOwnBody } from "../../stream/mod.ts";
import { askVersion, refuseIfTooNew } from "../routing/command_versions.ts";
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

  /** Asks the leader, because one of 0.12.0 would take a command with a body for a dry run. */
  async takesSmallObjects(): Promise<boolean | Unavailable> {
    const use = await askVersion(this.#access, this.id, SINCE.smallObjects);
    return "unavailable" in use ? use : use.used >= SINCE.smallObjects;
  }

  /** Submits a command, and retries after an unknown outcome. */
  async submit(command: Command): Promise<CommandResult> {
    const attempt = () => this.#access.submit(this.id, withOwnBody(command));
    return await refuseIfTooNew(this.#access, this.id, command) ??
      await retryChange(this.#clock, attempt, isUnknown);
  }
}
