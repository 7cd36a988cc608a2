import type { CommandResult, Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { type ColdTier, createObject, type GroupAccess, groupOf } from "../../shard/mod.ts";
import type { DescribedPath } from "../../shard/copies/questions.ts";
import { ColdError } from "../../storage/cold/mod.ts";
import type { CommandOf, ObjectName, StreamKey } from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import { SnapshotGroup } from "../streams/stream_snapshots.ts";
import type { Streams } from "../streams/streams.ts";

type BeginCopy = CommandOf<"begin_copy">;

/** What stands for the messages before the beginning of a copy, with its bytes. */
export interface NewBase extends Omit<NonNullable<BeginCopy["base"]>, "object"> {
  /** All bytes, in order. They must not change. */
  readonly pieces: readonly Uint8Array[];
  readonly length: number;
}

/** Describes the streams that are copied from this cluster, and begins those that are copied into it. */
export class Copies {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #streams: Pick<Streams, "findGroup">;
  readonly #tier: ColdTier | undefined;

  /** @param tier this shard's cold store; undefined if there is none */
  constructor(
    access: GroupAccess,
    clock: Clock,
    streams: Pick<Streams, "findGroup">,
    tier: ColdTier | undefined,
  ) {
    this.#access = access;
    this.#clock = clock;
    this.#streams = streams;
    this.#tier = tier;
  }

  /** As consistent as a read, but doesn't extend a TTL. */
  async describe(
    key: StreamKey,
    withModule = false,
  ): Promise<DescribedPath & { readonly group: number } | Unavailable> {
    const group = await this.#groupOf(key);
    if (typeof group !== "number") return group;
    const found = await this.#access.ask(group, "describe", { key, withModule });
    return "unavailable" in found ? found : { ...found, group };
  }

  /** Bytes of the base of a stream that was just described, at most 1 MiB. */
  async read(
    group: number,
    object: ObjectName,
    offset: number,
    length: number,
  ): Promise<Uint8Array | Unavailable> {
    return await this.#access.ask(group, "fetch", { object, offset, length });
  }

  /** The module of a bucket's fold; undefined if it has none. */
  async bucketModule(bucket: string): Promise<Uint8Array | undefined | Unavailable> {
    const home = groupOf(bucket, this.#access.groupCount);
    const found = await this.#access.ask(home, "bucket_fold", { bucket, whole: true });
    return "unavailable" in found ? found : found.module;
  }

  /** Lets an empty stream begin at a position. Can be repeated. */
  async begin(command: Omit<BeginCopy, "base">, base: NewBase | undefined): Promise<CommandResult> {
    const group = await this.#groupOf(command.key);
    if (typeof group !== "number") return group;
    if (base === undefined) {
      return await submitUntilKnown(this.#access, this.#clock, group, command);
    }
    const { pieces, length, ...described } = base;
    try {
      return await createObject(
        { tier: this.#tier, clock: this.#clock },
        new SnapshotGroup(group, this.#access, this.#clock),
        {
          length,
          heldBy: "sender",
          bytes: () => ({ parts: () => pieces }),
          command: (object) => ({ ...command, base: { ...described, object } }),
        },
      );
    } catch (error) {
      if (error instanceof ColdError) return { unavailable: "cold_unavailable" };
      throw error;
    }
  }

  async #groupOf(key: StreamKey): Promise<number | Unavailable> {
    return await this.#streams.findGroup(key) ?? groupOf(key, this.#access.groupCount);
  }
}
