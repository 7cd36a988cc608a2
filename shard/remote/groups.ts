import {
  fitsRoom,
  isLeaderless,
  isUnavailable,
  NO_LEADER,
  type RangeReadBroken,
  type RangeReadStart,
  type ReadRequest,
  type ReadResult,
  sourceOfNode,
  type Unavailable,
} from "../../group/mod.ts";
import type { Clock, LogLine, Random } from "../../io/mod.ts";
import { isSmallObject } from "../../stream/mod.ts";
import type { StretchReads } from "../cold/stretch_reads.ts";
import type { ColdReads } from "../cold/reads.ts";
import type { Peers } from "../rpc/peers.ts";
import type { FieldsOf, QuestionName, ResultOf } from "../rpc/questions.ts";
import { readNameOf, sharedReads } from "../rpc/shared_reads.ts";
import { Semaphore } from "../semaphore.ts";
import { SENT_BYTES_MAX } from "../streams/read_questions.ts";
import { Replicas } from "./replicas.ts";
import { RemoteWatches } from "./watches.ts";

/**
 * Maximum bytes of reads in flight from one node. A connection ends if it has to queue more than
 * `BULK_QUEUED_BYTES_MAX`.
 */
const READ_BYTES_MAX = 48 << 20;
/**
 * Size limit of a read's first attempt. Most reads allow far more bytes than exist. If this isn't
 * enough, the read is repeated with its full limit.
 */
const FIRST_BYTES = 128 << 10;
/**
 * Maximum number of reads that can be queued because too many bytes are already being requested
 * from their node.
 */
const READS_WAITING_MAX = 8_192;

const OVERLOADED: Unavailable = { unavailable: "overloaded" };
/**
 * Without a reply, the other node may have moved on to the stretch after the lost one. Callers repeat
 * a question that ends with `no_leader`, and would skip messages.
 */
const STRETCH_LOST: RangeReadBroken = { broken: "the node that has the messages didn't reply" };

/** Options of {@linkcode RemoteGroups}. */
export interface RemoteGroupsOptions {
  readonly replicas: Replicas;
  readonly peers: Pick<Peers, "call">;
  /** Returns the readers for a shared store; undefined if there is none, or it fails here. */
  readonly objects?: (() => ObjectReads | undefined) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: LogLine;
}

/** Readers for the objects of any group in a shared store. */
export interface ObjectReads {
  readonly reads: Pick<ColdReads, "complete" | "fetchStored" | "recentFailure">;
  readonly stretches: Pick<StretchReads, "complete">;
}

/** Returns the node of the range read that a question continues, if that is another node. */
export function sessionNodeOf(fields: unknown): number | undefined {
  return (fields as Partial<RangeReadStart>).sessionNode;
}

/**
 * Serves reads from other nodes' replicas, for groups whose local replica is missing or can't
 * serve reads.
 */
export class RemoteGroups {
  readonly replicas: Replicas;
  readonly #options: RemoteGroupsOptions;
  readonly watches: RemoteWatches;
  readonly #reads = sharedReads();
  readonly #readLimits = new Map<number, Semaphore>();
  readonly #closing = new AbortController();

  constructor(options: RemoteGroupsOptions) {
    this.replicas = options.replicas;
    this.#options = options;
    this.watches = new RemoteWatches({
      ...options,
      read: (group, request) => this.read(group, request),
    });
  }

  /** Reads one stream from a replica on another node. */
  read(group: number, request: ReadRequest): Promise<ReadResult> {
    return this.#reads.run(readNameOf(group, request), () => this.#read(group, request));
  }

  /** Asks a replica on another node. Only for questions that any replica can handle. */
  async ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): Promise<ResultOf<Q> | Unavailable> {
    const { session, sessionNode: node } = fields as Partial<RangeReadStart>;
    if (session !== undefined) {
      // A range read stays on its node. Without one, it began on this node's replica.
      if (node === undefined) return NO_LEADER;
      if (question === "next_stretch") {
        return await this.#nextStretch(group, node, session) as ResultOf<Q>;
      }
      return await this.replicas.ask(node, group, question, { session } as FieldsOf<Q>) ??
        NO_LEADER;
    }
    if (question === "fetch") {
      return await this.#fetch(group, fields as FieldsOf<"fetch">) as ResultOf<Q>;
    }
    if (question === "read") {
      return await this.#ask(
        group,
        (node) => this.#readAt(node, group, fields as ReadRequest),
      ) as ResultOf<Q>;
    }
    return await this.#ask(group, (node) => this.replicas.ask(node, group, question, fields));
  }

  /** Ends everything in progress. */
  close(): void {
    this.#closing.abort();
    this.watches.close();
  }

  /** Reads an object from a shared store if possible. Only a replica knows where a small one is. */
  async #fetch(group: number, fields: FieldsOf<"fetch">): Promise<Uint8Array | Unavailable> {
    const { object, offset, length } = fields;
    const objects = isSmallObject(object.number) ? undefined : this.#options.objects?.();
    const found = await objects?.reads.fetchStored(group, object, offset, length);
    if (found instanceof Uint8Array) return found;
    return await this.#ask(
      group,
      (node) => this.#limited(node, length, () => this.replicas.ask(node, group, "fetch", fields)),
    );
  }

  /** Gets the plan from another node, but reads cold data locally if possible, to save a hop. */
  async #read(group: number, request: ReadRequest): Promise<ReadResult> {
    const objects = this.#options.objects?.();
    if (objects === undefined) return await this.#askForBytes(group, request);
    const planning = {
      id: group,
      read: (again: ReadRequest) => this.#askForBytes(group, { ...again, skipColdFetch: true }),
    };
    const result = await objects.reads.complete(planning, request, await planning.read(request));
    // If the store is unavailable here, ask the other node for the bytes: it may still reach it.
    const isCutOff = "unavailable" in result && result.unavailable === "cold_unavailable";
    return isCutOff ? await this.#askForBytes(group, request) : result;
  }

  async #askForBytes(group: number, request: ReadRequest): Promise<ReadResult> {
    const maxBytes = Math.min(request.maxBytes, SENT_BYTES_MAX);
    if (maxBytes > FIRST_BYTES && request.last === undefined && !request.omitBytes) {
      const first = { ...request, maxBytes: FIRST_BYTES, room: undefined };
      const result = await this.#ask(group, (node) => this.#readAt(node, group, first));
      if (!("plan" in result) || result.plan.upToDate) return result;
    }
    const whole = { ...request, maxBytes };
    return await this.#ask(group, (node) => this.#readAt(node, group, whole));
  }

  /** Reads from one node. Only asks for the plan if the result may exceed the request's room. */
  async #readAt(
    node: number,
    group: number,
    { room, ...request }: ReadRequest,
  ): Promise<ReadResult | undefined> {
    const source = sourceOfNode(node);
    // Each read counts with its maximum there, and most are far shorter. So only a full limit counts.
    const isFull = (this.#readLimits.get(node)?.size ?? 0) + request.maxBytes > READ_BYTES_MAX;
    const bytesUnderWay = isFull ? Infinity : 0;
    const omitBytes = request.omitBytes || !fitsRoom(room, source, request.maxBytes, bytesUnderWay);
    const fields = omitBytes ? { ...request, omitBytes } : request;
    const ask = () => this.replicas.ask(node, group, "read", fields);
    const result = await this.#limited(node, omitBytes ? 0 : request.maxBytes, ask);
    return result !== undefined && "plan" in result ? { plan: { ...result.plan, source } } : result;
  }

  /** Asks a replica. If its node has none any more, the caller's next attempt finds another one. */
  async #ask<T>(
    group: number,
    askNode: (node: number) => Promise<T | undefined>,
  ): Promise<T | Unavailable> {
    const { node } = await this.replicas.find(group) ?? {};
    if (node === undefined || this.#closing.signal.aborted) return NO_LEADER;
    const result = await askNode(node);
    const isStopping = isUnavailable(result) && result.unavailable === "stopping";
    if (result === undefined || isStopping || isLeaderless(result)) {
      this.replicas.forget(group, node);
      return NO_LEADER;
    }
    const { bootstrap } = result as { readonly bootstrap?: RangeReadStart };
    return bootstrap ? { ...result, bootstrap: { ...bootstrap, sessionNode: node } } : result;
  }

  async #limited<T>(
    node: number,
    bytes: number,
    work: () => Promise<T>,
  ): Promise<T | Unavailable> {
    if (bytes === 0) return await work();
    const { signal } = this.#closing;
    const room = this.#readLimits.getOrInsertComputed(
      node,
      () => new Semaphore(READ_BYTES_MAX, READS_WAITING_MAX),
    );
    if (room.isFull) return OVERLOADED;
    if (!room.tryAcquire(bytes)) {
      try {
        await room.acquire(bytes, signal);
      } catch {
        return NO_LEADER;
      }
    }
    return await work().finally(() => room.release(bytes));
  }

  async #nextStretch(
    group: number,
    node: number,
    session: number,
  ): Promise<ResultOf<"next_stretch"> | Unavailable> {
    const objects = this.#options.objects?.();
    // Each stretch can only be requested once. So if this node may be unable to read
    // the objects, ask the other node for the bytes instead of a plan.
    if (objects === undefined || objects.reads.recentFailure !== undefined) {
      return await this.replicas.ask(node, group, "next_stretch", { session }) ?? STRETCH_LOST;
    }
    const planned = await this.replicas.ask(node, group, "plan_stretch", { session }) ??
      STRETCH_LOST;
    return "plan" in planned ? await objects.stretches.complete(group, planned) : planned;
  }
}
