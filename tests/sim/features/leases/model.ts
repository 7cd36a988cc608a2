/** What must hold for the leases and cursors of a subscription, whatever its workers do. @module */

import { Violation } from "../../violation.ts";
import type { History } from "../history.ts";

/** A stream of a claim, a webhook or a listing. */
export interface OfferedStream {
  readonly path: string;
  readonly incarnation?: string;
  readonly acked_offset: string;
  readonly tail_offset: string;
}

/** The body of a claim or a webhook. */
export interface Lease {
  readonly wake_id: string;
  readonly generation: number;
  readonly lease_ttl_ms: number;
  readonly streams: readonly OfferedStream[];
  readonly token?: string;
  readonly callback_token?: string;
}

/** For each stream, the offset up to which a worker has processed it. */
export type Acks = ReadonlyMap<OfferedStream, string>;

/** The settings of a subscription. */
export interface Settings {
  /** Its path in the API. */
  readonly url: string;
  /** What the paths of its streams leave out, such as `scene/`. */
  readonly prefix: string;
  /** Matches the same streams as its pattern. */
  readonly pattern: RegExp;
  readonly isParallel: boolean;
}

/** What is known about the position in one stream, counted in messages. */
interface Cursor {
  /** The stream is certainly linked since this time. */
  linkedMs: number;
  /** The stream is certainly deleted since this time. */
  deletedMs?: number;
  /** Stored before it was linked. */
  min: number;
  /** Sent before it was linked, or processed by a worker. */
  max: number;
  /** The newest generation that has got the stream. */
  newest: number;
  readonly accepted: { generation: number; count: number; atMs: number }[];
}

/** A subscription from its creation to its deletion. */
export class SubscriptionModel {
  readonly settings: Settings;
  /** The highest generation that a worker has seen. */
  newest = 0;
  /** When its deletion was acknowledged. */
  deletedMs = Infinity;
  readonly #histories: () => readonly History[];
  readonly #links = new Set<string>();
  readonly #cursors = new Map<History, Cursor>();
  readonly #wakes = new Map<number, string>();

  constructor(settings: Settings, histories: () => readonly History[]) {
    this.settings = settings;
    this.#histories = histories;
  }

  covers({ name }: History): boolean {
    return this.settings.pattern.test(name) || this.#links.has(name);
  }

  /** Sends a request that links these streams. That of a new subscription also applies its pattern. */
  async link(
    names: readonly string[],
    isNew: boolean,
    send: () => Promise<unknown>,
  ): Promise<void> {
    const others = this.#histories().filter((history) => isNew || !this.covers(history));
    for (const name of names) this.#links.add(name);
    const cursors = others.filter((history) => this.covers(history)).map((history) => {
      const bounds = { linkedMs: Infinity, min: history.stored, max: history.messages.length };
      return Object.assign(this.#cursorOf(history), bounds);
    });
    await send();
    for (const cursor of cursors) cursor.linkedMs = performance.now();
  }

  /** Call this before the request. */
  unlink(history: History): void {
    this.#links.delete(history.name);
    if (!this.covers(history)) this.#cursorOf(history).linkedMs = Infinity;
  }

  /** Call this between two actions of the owner, when the streams that it has ended are gone. */
  noteDeleted(histories: readonly History[]): void {
    for (const history of histories) {
      if (history.isEnded) this.#cursorOf(history).deletedMs ??= performance.now();
    }
  }

  /** The incarnation that a worker has got, if that is certain. */
  historyOf({ path, incarnation }: OfferedStream): History | undefined {
    return this.#named(path).find(({ owner }) => incarnation && owner.incarnation === incarnation);
  }

  /** Checks a lease. @param fromMs the earliest time at which the server can have granted it */
  granted({ generation, streams }: Lease, fromMs: number): void {
    if (this.deletedMs < fromMs) throw this.violation("wakes workers after it was deleted");
    if (this.settings.isParallel && streams.length !== 1) {
      throw this.violation(`gives ${streams.length} streams to one of several workers`);
    }
    this.newest = Math.max(this.newest, generation);
    for (const stream of streams) {
      if (stream.acked_offset < stream.tail_offset && stream.incarnation === undefined) {
        throw this.violation(`gives events of ${stream.path} without their incarnation`);
      }
      const cursor = this.#check(stream, generation, fromMs);
      if (cursor !== undefined) cursor.newest = Math.max(cursor.newest, generation);
    }
  }

  /** Call this before each attempt to acknowledge, and call the result if the server accepts it. */
  acknowledging({ generation, wake_id }: Lease, fromMs: number, acks: Acks): () => void {
    const { isParallel } = this.settings, wasDeleted = this.deletedMs < Infinity;
    const newestOfAll = isParallel ? 0 : this.newest, fences: [Cursor, number][] = [];
    const moves = [...acks].flatMap(([stream, offset]) => {
      const known = this.historyOf(stream);
      // The owner may not have learned the incarnation yet.
      const history = known ?? this.#named(stream.path).find(({ owner }) => !owner.incarnation);
      if (history === undefined) return [];
      const cursor = this.#cursorOf(history), count = history.countBefore(offset);
      // With several leases, only an acknowledgement that moves the cursor has to be fenced.
      if (count > cursor.max && !history.isEnded) fences.push([cursor, cursor.newest]);
      cursor.max = Math.max(cursor.max, count);
      return known === undefined ? [] : [{ cursor, count }];
    });
    return () => {
      if (wasDeleted) throw this.violation("takes an acknowledgement after it was deleted");
      // A stream that was unlinked meanwhile has no cursor that could move.
      const linked = fences.filter(([{ linkedMs }]) => linkedMs < fromMs);
      const newest = Math.max(newestOfAll, ...linked.map(([, generation]) => generation));
      if (newest > generation) {
        throw this.violation(
          `generation ${generation} is acknowledged after ${newest} was claimed`,
        );
      }
      if ((this.#wakes.get(generation) ?? wake_id) !== wake_id) {
        throw this.violation(`generation ${generation} has two workers`);
      }
      this.#wakes.set(generation, wake_id);
      for (const { cursor, count } of moves) {
        // A stream that was linked again has a new cursor.
        if (cursor.linkedMs < fromMs) {
          cursor.accepted.push({ generation, count, atMs: performance.now() });
        }
      }
    };
  }

  /** Checks the listing of a subscription without work: it has processed all its streams. */
  checkAtRest(streams: readonly OfferedStream[], fromMs: number): void {
    for (const history of this.#histories()) {
      if (history.isEnded || history.stored === 0 || !this.covers(history)) continue;
      const found = streams.find(({ path }) => this.#nameOf(path) === history.name);
      if (found?.tail_offset !== history.offsetAfter(history.stored)) {
        throw this.violation(`has ${history.name} only up to ${found?.tail_offset}`);
      }
      this.#check({ ...found, incarnation: history.owner.incarnation }, Infinity, fromMs);
    }
  }

  violation(detail: string): Violation {
    return new Violation("leases", `${this.settings.url} ${detail}`);
  }

  #check(stream: OfferedStream, generation: number, fromMs: number): Cursor | undefined {
    const history = this.historyOf(stream);
    if (history === undefined) return undefined;
    const cursor = this.#cursorOf(history);
    const acked = history.countBefore(stream.acked_offset),
      tail = history.countBefore(stream.tail_offset);
    const wrong = (why: string): Violation =>
      this.violation(
        `gives ${history.name} from message ${acked} to generation ${generation}: ${why}`,
      );
    if ((cursor.deletedMs ?? Infinity) < fromMs) throw wrong("the stream is gone");
    if (acked > tail) throw wrong("the cursor is beyond the tail");
    if (cursor.linkedMs < fromMs && acked < cursor.min) {
      throw wrong(`it was linked at ${cursor.min}`);
    }
    const max = Math.max(cursor.max, history.forced);
    if (acked > max && !history.wasLimited && this.covers(history)) {
      throw wrong(`nobody has processed more than ${max}`);
    }
    const earlier = cursor.accepted.find((one) =>
      one.count > acked &&
      (this.settings.isParallel ? one.atMs < fromMs : one.generation < generation)
    );
    if (earlier) throw wrong(`generation ${earlier.generation} acknowledged ${earlier.count}`);
    // If retention has moved the cursor, a late acknowledgement up to there changes nothing.
    if (history.wasLimited) cursor.max = Math.max(cursor.max, acked);
    return cursor;
  }

  #named(path: string): History[] {
    return this.#histories().filter(({ name }) => name === this.#nameOf(path));
  }

  #nameOf(path: string): string {
    const name = this.settings.prefix + path;
    return name.includes("/") ? name : `_default/${name}`;
  }

  /** A stream without a cursor was created while the subscription covered it. */
  #cursorOf(history: History): Cursor {
    const cursor = this.#cursors.get(history) ??
      { linkedMs: -Infinity, min: 0, max: history.inherited, newest: 0, accepted: [] };
    this.#cursors.set(history, cursor);
    return cursor;
  }
}
