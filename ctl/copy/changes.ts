import { COPY_PATHS, type CopyChanges } from "../../protocol/mod.ts";
import type { Place } from "./place.ts";
import type { Remote } from "./remote.ts";
import { jsonFor } from "./ursula_reader.ts";

/** Asks a cluster what has changed in a place. */
export class ChangeFeed {
  readonly #remote: Remote;
  readonly #place: Place;
  #cursor = "";
  /** The last request for a position, and the one that waits for it to end. */
  #asking: Promise<unknown> = Promise.resolve();
  #queued: Promise<string> | undefined;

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

  /** Returns where the logs end, as of a moment after the call. Concurrent calls share a request. */
  position(): Promise<string> {
    return this.#queued ??= this.#asking.then(async () => {
      const query = { prefix: this.#place.text };
      const request = jsonFor<CopyChanges>(this.#remote, COPY_PATHS.changes, query);
      [this.#asking, this.#queued] = [request.catch(() => {}), undefined];
      return (await request).cursor;
    });
  }
}
