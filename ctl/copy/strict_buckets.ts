/**
 * Finds the target's buckets whose policy can delete messages that the source keeps. No change feed
 * reports such a deletion, so a continuous copy has to check their streams before it ends.
 *
 * @module
 */

import { bucketOf } from "../../protocol/mod.ts";
import type { JobOptions } from "./job.ts";
import { unless } from "./remote.ts";
import { ursulaBucket } from "./source/ursula_reader.ts";
import { isStricter } from "./target/retention.ts";

/** Remembers which buckets have had a stricter policy than the source's while a command has run. */
export class StrictBuckets {
  readonly #options: Pick<JobOptions, "source" | "target" | "renaming">;
  /** The target's buckets that the command has visited streams of. */
  readonly #used = new Set<string>();
  /** Those whose present settings haven't been compared with the source's. */
  readonly #unchecked = new Set<string>();
  /** A bucket stays in here, because removing a policy doesn't bring the messages back. */
  readonly #strict = new Set<string>();

  constructor(options: Pick<JobOptions, "source" | "target" | "renaming">) {
    this.#options = options;
  }

  /** Notes that the source's stream `name` is being copied. */
  noteStream(name: string): void {
    const id = this.#bucketFor(name);
    if (!this.#used.has(id)) this.#unchecked.add(id);
    this.#used.add(id);
  }

  /** Notes that these buckets of the target may have other settings. By default, all may. */
  noteChanges(ids: Iterable<string> = this.#used): void {
    for (const id of ids) if (this.#used.has(id)) this.#unchecked.add(id);
  }

  /** Compares the settings of the buckets that are new or have changed. */
  async check(): Promise<void> {
    for (const id of this.#unchecked) {
      if (!this.#strict.has(id) && await this.#isStrict(id)) this.#strict.add(id);
      this.#unchecked.delete(id);
    }
  }

  /** Whether the copy of the source's stream `name` is in such a bucket. */
  includes(name: string): boolean {
    return this.#strict.has(this.#bucketFor(name));
  }

  #bucketFor(name: string): string {
    return bucketOf(this.#options.renaming.targetOf(name));
  }

  /** Settings that can't be read count as the strictest in the target, and as none in the source. */
  async #isStrict(id: string): Promise<boolean> {
    const { source, target, renaming: { from, to } } = this.#options;
    const found = await ursulaBucket(target.remote, id).catch(unless(403));
    if (found === undefined) return true;
    if (!isStricter(found, {})) return false;
    // If all buckets are copied into one, no single bucket of the source corresponds to it.
    const original = to.bucket === undefined ? id : from.bucket;
    return original === undefined || isStricter(found, await source.bucket(original) ?? {});
  }
}
