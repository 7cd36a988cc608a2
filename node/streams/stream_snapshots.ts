import {
  type CommandResult,
  type MaybePromise,
  type ReadResult,
  type Unavailable,
  unknownAsNoLeader,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import {
  type ColdTier,
  createObject,
  type GroupAccess,
  groupOf,
  type NewObjectName,
  type ObjectGroup,
} from "../../shard/mod.ts";
import { ColdError } from "../../storage/cold/mod.ts";
import {
  type Command,
  cutBefore,
  type ObjectName,
  type PublishSnapshot,
  type Refusal,
  type StreamFacts,
  type StreamKey,
  type StreamSnapshot,
} from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import { completeLink, findLink, isMoved, isStreamMissing, type Moved } from "./forks.ts";

/**
 * The name of an object that doesn't exist. Publishing it as a snapshot is a dry run: all checks
 * are made, but the command can't succeed.
 */
const NO_OBJECT: ObjectName = { number: 0, term: 0, length: 0 };

/** The part of a shard's limit for hot data that a snapshot can fill. The rest is for overhead. */
const HOT_PART = 63 / 64;

const NOT_FOUND = { refused: "stream_not_found" } as const;
const STORE_UNAVAILABLE: Unavailable = { unavailable: "cold_unavailable" };

/** A StreamSnapshot to publish. */
export interface Publication {
  readonly key: StreamKey;
  readonly incarnation: string | undefined;
  readonly offset: number;
  readonly contentType: string;
  /** All bytes, in order. They must not change. */
  readonly pieces: readonly Uint8Array[];
  readonly length: number;
  /** Digest of the bytes, to recognize the same snapshot. */
  readonly digest: string;
  /** Set if it comes from the source of a copy, and so must not wait for subscriptions. */
  readonly isCopied?: boolean | undefined;
}

/** A stream and the StreamSnapshot at its beginning. */
export interface FoundSnapshot {
  readonly facts: StreamFacts;
  readonly snapshot: StreamSnapshot | undefined;
  /** The group that has the stream. */
  readonly group: number;
}

type SnapshotRefusal = { readonly refused: Refusal; readonly facts?: StreamFacts };

/** Publishes and finds StreamSnapshots. */
export class StreamSnapshots {
  /**
   * The largest snapshot that an otherwise empty shard has room for. Without a shared store, a
   * snapshot is hot data until all of it has gone through the log.
   */
  readonly bytesMax: number;
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #tier: ColdTier | undefined;
  readonly #failsHere: () => boolean;

  /**
   * @param tier this shard's cold store; undefined if there is none
   * @param failsHere returns whether that store fails, although it works on other nodes
   * @param hotBytesMax the configured limit for the hot data of each shard
   */
  constructor(
    access: GroupAccess,
    clock: Clock,
    tier: ColdTier | undefined,
    failsHere: () => boolean = () => false,
    hotBytesMax: number = Infinity,
  ) {
    this.bytesMax = tier?.store.isShared ? Infinity : Math.floor(hotBytesMax * HOT_PART);
    this.#failsHere = failsHere;
    this.#access = access;
    this.#clock = clock;
    this.#tier = tier;
  }

  /** The StreamSnapshot at the beginning of a stream. As consistent as any read. */
  async find(
    key: StreamKey,
    incarnation: string | undefined,
    touch: boolean,
  ): Promise<FoundSnapshot | SnapshotRefusal | Unavailable> {
    const request = { key, from: "now", maxBytes: 0, incarnation, touch } as const;
    let group = groupOf(key, this.#access.groupCount);
    let result: ReadResult = await this.#access.read(group, request);
    if ("ok" in result) {
      const moved = await completeLink(this.#access, this.#clock, key, result);
      if ("unavailable" in moved) return moved;
      if (!moved.linked) return NOT_FOUND;
      group = moved.target;
      result = await this.#access.read(group, request);
      if ("ok" in result) return NOT_FOUND;
    }
    if (!("plan" in result)) return result;
    const { facts, snapshot } = result.plan;
    return { facts, snapshot, group };
  }

  /** Reads up to 1 MiB of a snapshot that `find()` has returned. */
  async read(
    { group }: FoundSnapshot,
    { number, term, length }: StreamSnapshot,
    offset: number,
    bytes: number,
  ): Promise<Uint8Array | Unavailable> {
    const object = { number, term, length };
    return await this.#access.ask(group, "fetch", { object, offset, length: bytes });
  }

  /** PUT of a snapshot. */
  async publish(publication: Publication): Promise<Exclude<CommandResult, Moved>> {
    // Validate with a dry run before any bytes are replicated. The real command checks again.
    const { group, result } = await this.#dryRun(publication);
    if (!isCondemned(result)) return result;
    const { key, offset } = publication;
    const found = await this.#access.read(group, { key, from: "now", maxBytes: 0, touch: false });
    if ("unavailable" in found) return found;
    // Refuse a snapshot whose state includes messages that a recovery has lost. The command itself
    // would accept it, and move it back to the offset where the recovery cut the stream.
    if ("plan" in found && cutBefore(found.plan.facts.gaps, offset) !== undefined) {
      return { refused: "snapshot_beyond_tail", facts: found.plan.facts };
    }
    // If the shared store is failing on this node, the upload would hang. Fail at once, so that
    // the client can try another node.
    if (this.#tier?.store.isShared && this.#failsHere()) return STORE_UNAVAILABLE;
    try {
      const made = await createObject(
        { tier: this.#tier, clock: this.#clock },
        new SnapshotGroup(group, this.#access, this.#clock),
        {
          length: publication.length,
          bytesSource: "sender",
          bytes: () => ({ parts: () => publication.pieces }),
          command: (object) => publishOf(publication, object),
        },
      );
      return isMoved(made) ? NOT_FOUND : made;
    } catch (error) {
      if (error instanceof ColdError) return STORE_UNAVAILABLE;
      throw error;
    }
  }

  /**
   * Submits the command without an object. The result is `condemned` if everything else is right.
   */
  async #dryRun(
    publication: Publication,
  ): Promise<{ readonly group: number; readonly result: Exclude<CommandResult, Moved> }> {
    const command = publishOf(publication, NO_OBJECT);
    let group = groupOf(publication.key, this.#access.groupCount);
    let result = await submitUntilKnown(this.#access, this.#clock, group, command);
    if (isStreamMissing(result)) {
      result = await findLink(this.#access, this.#clock, publication.key) ?? result;
    }
    if (isMoved(result)) {
      group = result.target;
      result = await submitUntilKnown(this.#access, this.#clock, group, command);
    }
    if (isMoved(result)) return { group, result: NOT_FOUND };
    return { group, result: unknownAsNoLeader(result) };
  }
}

/** Represents a group while this node, leader or not, uploads a StreamSnapshot for it. */
export class SnapshotGroup implements ObjectGroup {
  readonly id: number;
  private readonly access: GroupAccess;
  private readonly clock: Clock;

  constructor(
    id: number,
    access: GroupAccess,
    clock: Clock,
  ) {
    this.id = id;
    this.access = access;
    this.clock = clock;
  }

  name(): MaybePromise<NewObjectName | Unavailable> {
    return this.access.ask(this.id, "object", {});
  }

  /** Submits a command, and retries after an unknown outcome. */
  submit(command: Command): Promise<CommandResult> {
    return submitUntilKnown(this.access, this.clock, this.id, command);
  }
}

function publishOf(publication: Publication, object: ObjectName): PublishSnapshot {
  const { key, incarnation, offset, contentType, digest, isCopied } = publication;
  const byClient = isCopied ? undefined : true;
  return { type: "publish", key, incarnation, offset, contentType, object, digest, byClient };
}

function isCondemned(result: CommandResult): boolean {
  return "ok" in result && result.ok === "condemned";
}
