import {
  type CommandResult,
  isUnknown,
  type MaybePromise,
  type Unavailable,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { GroupAccess, NewObjectName, ObjectGroup } from "../../shard/mod.ts";
import { type Command, SINCE, withOwnBody } from "../../stream/mod.ts";
import { retryChange } from "../routing/retry.ts";

/** For each shard, the groups that are known to take small objects. A group never goes back. */
const TAKING_SMALL = new WeakMap<GroupAccess, Set<number>>();

/** Represents a group while this node, leader or not, stores a StreamSnapshot or a state for it. */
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
    const known = TAKING_SMALL.getOrInsertComputed(this.#access, () => new Set());
    if (known.has(this.id)) return true;
    const version = SINCE.smallObjects;
    const use = await this.#access.ask(this.id, "command_version", { version, begins: false });
    if ("unavailable" in use) return use;
    if (use.used >= version) known.add(this.id);
    return use.used >= version;
  }

  /** Submits a command, and retries after an unknown outcome. */
  submit(command: Command): Promise<CommandResult> {
    const attempt = () => this.#access.submit(this.id, withOwnBody(command));
    return retryChange(this.#clock, attempt, isUnknown);
  }
}
