/**
 * Collects the writes of many streams into multi-writes, because a request costs much more than the
 * appends in it.
 *
 * The collector takes the place of `fetch` for one attempt. Retries, timeouts and failover remain
 * with `call.ts`.
 *
 * @module
 */

import {
  type EncodedItem,
  encodeItem,
  joinItems,
  MULTI_WRITE_PATH,
} from "../encoding/multi_write.ts";
import type { Attempt } from "./attempt.ts";
import type { Connection } from "./connection.ts";
import { type CollectedWrite, MultiWrite, MultiWriteRoute } from "./multi_write.ts";
import { Pace } from "./pace.ts";
import type { Reply } from "./reply.ts";

/** Longer bodies gain little, and would delay the others. In characters or bytes. */
const ITEM_LENGTH_MAX = 16 * 1024;
/** The limit of the server. */
const ITEMS_MAX = 1_000;

/** Sends the writes of one client, together where that helps. */
export class Collector {
  readonly #connection: Connection;
  /** By node. */
  readonly #routes = new Map<string, MultiWriteRoute>();
  /** By node and token. */
  readonly #paces = new Map<string, Pace<CollectedWrite>>();
  /** Of the idle paces, only the last one is kept, since each user may have a token. */
  #idleKey = "";
  /** Collecting begins when two writes overlap for the first time. */
  #state: "idle" | "one-write" | "collecting" = "idle";

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Sends an attempt, with others or alone. */
  send(attempt: Attempt): Promise<Response | Reply> {
    if (this.#state === "idle") {
      this.#state = "one-write";
      return attempt.sendAlone().finally(() => {
        if (this.#state === "one-write") this.#state = "idle";
      });
    }
    this.#state = "collecting";
    const { node, authorization, request: { body = "", isUrgent = false } } = attempt;
    const route = this.#routes.get(node) ?? this.#addRoute(node);
    if (body.length > ITEM_LENGTH_MAX || route.isBlocked) return attempt.sendAlone();
    const key = authorization ? `${node} ${authorization}` : node;
    const pace = this.#paces.get(key) ?? this.#addPace(key, route);
    return new Promise((resolve, reject) => pace.add({ attempt, resolve, reject }, isUrgent));
  }

  #addRoute(node: string): MultiWriteRoute {
    const route = new MultiWriteRoute(node + MULTI_WRITE_PATH);
    this.#routes.set(node, route);
    return route;
  }

  #addPace(key: string, route: MultiWriteRoute): Pace<CollectedWrite> {
    const pace = new Pace<CollectedWrite>((writes) => this.#flush(writes, route, pace), () => {
      const previous = this.#idleKey;
      if (previous !== key && this.#paces.get(previous)?.isIdle) this.#paces.delete(previous);
      this.#idleKey = key;
    });
    this.#paces.set(key, pace);
    return pace;
  }

  #flush(all: CollectedWrite[], route: MultiWriteRoute, pace: Pace<CollectedWrite>): void {
    const wanted = all.filter(({ attempt }) => !attempt.isDropped);
    for (const { writes, items } of partition(wanted, route)) {
      const onResponse = pace.begin(writes.length);
      if (writes.length > 1) {
        const onTooLarge = (left: CollectedWrite[]) => this.#flush(left, route, pace);
        new MultiWrite({ connection: this.#connection, route, writes, onResponse, onTooLarge })
          .send(joinItems(items));
      } else {
        for (const { attempt, resolve } of writes) resolve(attempt.sendAlone().finally(onResponse));
      }
    }
  }
}

/** The writes for one request. */
interface Partition {
  readonly writes: CollectedWrite[];
  readonly items: EncodedItem[];
}

/** Divides writes into as few requests as the limits allow. */
function* partition(all: CollectedWrite[], route: MultiWriteRoute): Generator<Partition> {
  const canShare = all.length > 1 && !route.isBlocked;
  let part: Partition = { writes: [], items: [] };
  let bytes = 0;
  for (const write of all) {
    const item = canShare && encodeItem(write.attempt.target, write.attempt.request);
    if (!item) {
      yield { writes: [write], items: [] };
      continue;
    }
    const length = item.head.length + item.body.length;
    if (part.items.length === ITEMS_MAX || (bytes > 0 && bytes + length > route.bytesMax)) {
      yield part;
      part = { writes: [], items: [] };
      bytes = 0;
    }
    part.writes.push(write);
    part.items.push(item);
    bytes += length;
  }
  if (part.writes.length > 0) yield part;
}
