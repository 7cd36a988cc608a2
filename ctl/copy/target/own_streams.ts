/**
 * Finds the streams that a bucket of the target has of its own. A bucket's settings apply to all its
 * streams, so the source's settings could delete their messages.
 *
 * @module
 */

import { inParallel } from "../../../client/parallel.ts";
import { streamsIn } from "../source/listing.ts";
import { type Listed, type Source, Unreadable } from "../source/source.ts";
import { type Renaming, StreamSelection } from "../stream_selection.ts";
import { isBlank, sharedLength } from "./plan.ts";
import { isUntouched, originOf, progressOf } from "./progress.ts";
import type { Target } from "./target.ts";

const LOOKUPS_AT_A_TIME = 16;

interface Sides {
  readonly source: Source;
  readonly target: Target;
  readonly renaming: Renaming;
}

/** Searches buckets for streams that are neither copies nor originals of the source's streams. */
export class OwnStreams {
  readonly #sides: Sides;
  /**
   * For each bucket, the listed versions of the streams that the last search has found to be shared.
   * A standby searches again for each new quota, and then only looks up the streams that have changed.
   */
  readonly #shared = new Map<string, Map<string, Listed["version"]>>();

  constructor(sides: Sides) {
    this.#sides = sides;
  }

  /**
   * Returns the name of one such stream in the target's bucket `id`, if it has any.
   *
   * @param cluster the id of the source's cluster
   */
  async find(id: string, cluster: string): Promise<string | undefined> {
    const known = this.#shared.get(id), shared = new Map<string, Listed["version"]>();
    this.#shared.set(id, shared);
    for await (const page of streamsIn(this.#sides.target.remote, new StreamSelection(`/${id}`))) {
      let own: string | undefined;
      await inParallel(page, LOOKUPS_AT_A_TIME, async ({ name, version }) => {
        if (own !== undefined) return;
        if (known?.get(name) !== version && await this.#isOwn(name, cluster)) own ??= name;
        else shared.set(name, version);
      });
      if (own !== undefined) return own;
    }
  }

  async #isOwn(name: string, cluster: string): Promise<boolean> {
    const { source, target, renaming } = this.#sides, from = renaming.sourceOf(name);
    const { stream: present } = await target.describe(name);
    // Each cluster fills its wake streams itself, and they have no data of an app.
    if (present === null || present.has_wakes) return false;
    const progress = progressOf(present);
    // This includes a copy whose original has been deleted or replaced since.
    if (progress?.origin === originOf(cluster, from) && isUntouched(present, progress)) {
      return false;
    }
    const original = await source.describe(from).catch((error) => {
      if (!(error instanceof Unreadable)) throw error;
    });
    if (!original) return true;
    return original.incarnation !== present.incarnation &&
      sharedLength(original, present) === undefined && !isBlank(present, original);
  }
}
