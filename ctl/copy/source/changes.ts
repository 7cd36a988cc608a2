import { COPY_PATHS, type CopyChanges } from "../../../protocol/mod.ts";
import type { StreamSelection } from "../stream_selection.ts";
import type { Remote } from "../remote.ts";
import { hasLostPosition, type Logs } from "../rollback.ts";
import { jsonFor } from "./ursula_reader.ts";

/**
 * A response of the change feed. Here, `terms` lists the start of every Raft term that a group
 * remembers, even if the server has only sent the latest one.
 */
export interface Changes extends CopyChanges {
  /** Whether the cluster has lost log entries since the last call of `ChangeFeed.next()`. */
  readonly isRolledBack: boolean;
}

/** Polls a cluster for changes to the streams of a {@linkcode StreamSelection}. */
export class ChangeFeed {
  readonly #remote: Remote;
  readonly #place: StreamSelection;
  #last: CopyChanges | undefined;
  #terms: CopyChanges["terms"];
  /**
   * The latest request that `logs()` has sent. The next request isn't sent until this one has
   * finished.
   */
  #asking: Promise<unknown> = Promise.resolve();
  #queued: Promise<Changes> | undefined;

  constructor(remote: Remote, place: StreamSelection) {
    this.#remote = remote;
    this.#place = place;
  }

  /** Returns all changes acknowledged since the last successful call. @throws {CallError} */
  async next(): Promise<Changes> {
    return this.#last = await this.#ask();
  }

  /**
   * Returns where the cluster's logs end, from a request that is sent after this call. Concurrent
   * calls share one request.
   */
  logs(): Promise<Logs & Pick<Changes, "isRolledBack">> {
    return this.#queued ??= this.#asking.then(() => {
      const request = this.#ask();
      this.#asking = request.catch(() => {});
      this.#queued = undefined;
      return request;
    });
  }

  async #ask(): Promise<Changes> {
    const get = (after: string): Promise<CopyChanges> =>
      jsonFor(this.#remote, COPY_PATHS.changes, { prefix: this.#place.text, after });
    const last = this.#last,
      after = last?.cursor ?? "",
      changes = await get(after),
      known = this.#terms;
    // A request with a cursor only returns the latest Raft term of each group. If one of those is
    // new to us, ask again without a cursor to get the full list.
    const isKnown = (changes.terms ?? []).every((starts, group) =>
      starts.at(-1)?.ms === known?.[group]?.at(-1)?.ms
    );
    const terms = after === "" ? changes.terms : isKnown ? known : (await get("")).terms;
    this.#terms = terms;
    const isRolledBack = last !== undefined &&
      hasLostPosition({ ...changes, terms }, last.cursor, Math.max(...last.times));
    return { ...changes, terms, isRolledBack, complete: changes.complete && !isRolledBack };
  }
}
