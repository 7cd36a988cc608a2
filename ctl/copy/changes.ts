import { COPY_PATHS, type CopyChanges } from "../../protocol/mod.ts";
import type { Place } from "./place.ts";
import type { Remote } from "./remote.ts";
import { jsonFor } from "./ursula_reader.ts";

/** Asks a cluster what has changed in a place. */
export class ChangeFeed {
  readonly #remote: Remote;
  readonly #place: Place;
  #cursor = "";

  constructor(remote: Remote, place: Place) {
    this.#remote = remote;
    this.#place = place;
  }

  /** Returns all that was acknowledged since the last successful call. @throws {CallError} */
  async next(): Promise<CopyChanges> {
    const query = { prefix: this.#place.text, after: this.#cursor };
    const changes = await jsonFor<CopyChanges>(this.#remote, COPY_PATHS.changes, query);
    this.#cursor = changes.cursor;
    return changes;
  }
}
