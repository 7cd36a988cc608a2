/**
 * What has changed lately, so that a standby needn't look at idle streams. Each replica keeps this for
 * itself, and a reader that it doesn't reach back for looks at everything.
 *
 * @module
 */

/** With enough memory, a log remembers at least this many names, and at most twice as many. */
export const CHANGES_MIN = 1_024;

/** Memory for a name without its characters. It can outlast its stream. */
const NAME_BYTES = 80;

/** The name under which changes of subscriptions are noted. Those of a bucket have `BUCKET/`. */
export const SUBSCRIPTIONS_CHANGE = "/";

/** The latest names, each with the index of the entry that has last changed it. */
export class ChangeLog {
  #newer = new Map<string, number>();
  #older = new Map<string, number>();
  #newerIndex = 0;
  #olderIndex = 0;
  #newerBytes = 0;
  /** Limit for the memory of its names. */
  bytesMax = Infinity;
  /** Changes up to this index may be forgotten. */
  horizon = 0;

  note(name: string, index: number): void {
    this.#newerIndex = index;
    const { size } = this.#newer;
    if (this.#newer.set(name, index).size === size) return;
    this.#newerBytes += NAME_BYTES + name.length;
    if (size + 1 < CHANGES_MIN && 2 * this.#newerBytes < this.bytesMax) return;
    this.#newerBytes = 0;
    this.horizon = Math.max(this.horizon, this.#olderIndex);
    [this.#older, this.#newer] = [this.#newer, new Map()];
    this.#olderIndex = index;
  }

  /** Returns the names with a prefix that have changed after an index; undefined if that is unknown. */
  after(index: number, prefix: string): string[] | undefined {
    if (index < this.horizon) return undefined;
    const names = new Set<string>();
    const collect = (at: number, name: string): void => {
      if (at > index && name.startsWith(prefix)) names.add(name);
    };
    if (this.#olderIndex > index) this.#older.forEach(collect);
    if (this.#newerIndex > index) this.#newer.forEach(collect);
    return [...names];
  }
}

/** The logs of a group. */
export class RecentChanges {
  /** Keys of streams that anything but a copy has changed. */
  readonly streams: ChangeLog = new ChangeLog();
  /** Keys of streams that a copy has written to. */
  readonly copies: ChangeLog = new ChangeLog();
  /** Buckets and subscriptions. */
  readonly settings: ChangeLog = new ChangeLog();
  /** `INDEX INPUT`, with the index of the output. One output can have 100,000 inputs. */
  readonly inputs: ChangeLog = new ChangeLog();

  /** Limits their memory. Nobody could free it, so it doesn't count as state, which makes a node full. */
  limitTo(bytes: number): void {
    const { streams, copies, settings, inputs } = this;
    streams.bytesMax =
      copies.bytesMax =
      settings.bytesMax =
      inputs.bytesMax =
        bytes / 4;
  }

  /** Call this for a state that was imported at an index. */
  beginAt(index: number): void {
    for (const log of [this.streams, this.copies, this.settings, this.inputs]) log.horizon = index;
  }
}
