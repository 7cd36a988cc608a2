import type {
  CommandResult,
  MaybePromise,
  ReadRequest,
  ReadResult,
  Unavailable,
  Watcher,
} from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import {
  type FieldsOf,
  type GroupAccess,
  NO_NODE,
  PEER_KINDS,
  type QuestionName,
  questionOf,
  redirectNode,
  type ResultOf,
} from "../../shard/mod.ts";
import { decodeQuestion, decodeSubmit, encodeResult } from "../../shard/rpc/call_codec.ts";
import { encodeValue } from "../../shard/rpc/sent_values.ts";
import type { Command, StreamFacts, StreamKey } from "../../stream/mod.ts";
import { AppendRetries } from "./append_retries.ts";
import { Forwarder, type ForwarderOptions, REDIRECTS_MAX } from "./forwarder.ts";
import { LargeBodies, type LargeBodiesOptions } from "./large_bodies.ts";
import { RETRY_PAUSE_MS, RETRY_TIMEOUT_MS, withDeadline } from "./retry.ts";

/** Longest pause between two attempts of a read. */
const READ_RETRY_MS_MAX = 50;

const NO_LEADER: Unavailable = { unavailable: "no_leader" };
const NOT_LEADER: Unavailable = { unavailable: "not_leader" };

/**
 * Access to every group of the cluster, wherever its leader is, so that any node can serve any
 * request.
 *
 * Commands and questions to the leader go to the group's leader, over the peer connection if that
 * is another node. Reads and live reads use this node's own replica if there is one, otherwise that
 * of another node. Requests that fail because there is no leader are retried until they time out, so
 * callers never see `not_leader`.
 */
export class Cluster implements GroupAccess {
  readonly groupCount: number;
  /** Access to this node's own replicas. Never forwards a request or waits for a leader. */
  readonly local: GroupAccess;
  readonly #options: ForwarderOptions;
  readonly #forwarder: Forwarder;
  readonly #retries: AppendRetries;
  #closed = false;

  constructor(options: ForwarderOptions & Pick<LargeBodiesOptions, "random" | "largeBytes">) {
    this.groupCount = options.local.groupCount;
    this.local = options.local;
    this.#options = options;
    const forwarder = this.#forwarder = new Forwarder(options);
    const { clock, peers } = options;
    const ask: GroupAccess["ask"] = (...given) => this.ask(...given);
    const bodies = new LargeBodies({
      ...options,
      ask,
      forward: (...given) => forwarder.propose(...given),
    });
    this.#retries = new AppendRetries({
      clock,
      ask,
      propose: (group, command, done) => bodies.propose(group, command, done),
      isIsolated: () => peers.nodes?.every((node) => peers.peer?.(node) === undefined) ?? false,
    });
  }

  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    // Fast path for a single node: skipping retries and forwarding saves 10 % per append.
    if (this.#options.peers.isAlone) return this.local.propose(group, command, done);
    this.#retries.propose(group, command, done);
  }

  submit(group: number, command: Command): Promise<CommandResult> {
    return new Promise((resolve) => this.propose(group, command, resolve));
  }

  read(group: number, request: ReadRequest): MaybePromise<ReadResult> {
    return this.#askReplica(() => this.local.read(group, request));
  }

  ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): MaybePromise<ResultOf<Q> | Unavailable> {
    if (this.#options.peers.isAlone) return this.local.ask(group, question, fields);
    const row = questionOf(question);
    if (row?.sent === undefined || row.by !== undefined) {
      return this.#askReplica(() => this.local.ask(group, question, fields));
    }
    const { clock, replicas } = this.#options;
    const node = replicas.leaderNode(group, clock.monotonicMs());
    if (node !== NO_NODE) return this.#askLeader(group, question, fields, node);
    const result = this.local.ask(group, question, fields);
    if (!(result instanceof Promise) && !isLeaderless(result)) return result;
    return this.#askLeader(group, question, fields, result);
  }

  watch(
    group: number,
    key: StreamKey,
    incarnation: string,
    watcher: Watcher,
    touch?: boolean,
  ): MaybePromise<StreamFacts | undefined> {
    return this.local.watch(group, key, incarnation, watcher, touch);
  }

  get continues(): boolean {
    return !this.#closed;
  }

  unwatch(group: number, key: StreamKey, watcher: Watcher): void {
    this.local.unwatch(group, key, watcher);
  }

  /**
   * Handles a SUBMIT or QUESTION call of another node from this node's replicas. Never forwards it:
   * the caller retries, and the result can name the leader.
   *
   * @param respond must use the bytes before it returns
   */
  handleCall(kind: number, bytes: Uint8Array, respond: (bytes: Uint8Array) => void): void {
    try {
      if (kind === PEER_KINDS.SUBMIT) {
        const { group, command } = decodeSubmit(bytes, this.groupCount);
        this.local.propose(group, command, (result) => respond(encodeResult(result)));
      } else {
        const { group, question, fields } = decodeQuestion(bytes, this.groupCount);
        const refuse = () => respond(encodeValue(NOT_LEADER));
        if (questionOf(question)?.by === "replica") {
          Promise.resolve(this.local.ask(group, "here", { question, fields })).then(
            (result) => result instanceof Uint8Array ? respond(result) : refuse(),
            refuse,
          );
          return;
        }
        Promise.resolve(this.local.ask(group, question, fields)).then(
          (result) => respond(encodeValue(result)),
          refuse,
        );
      }
    } catch (reason) {
      this.#options.log(
        `cannot answer a request of another node: ${(reason as Error).message}`,
        "warn",
      );
      respond(encodeResult(NOT_LEADER));
    }
  }

  async askNode<Q extends QuestionName>(
    node: number,
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): Promise<ResultOf<Q> | Unavailable> {
    const { clock, replicas, nodeId } = this.#options;
    const asked = node === nodeId
      ? this.local.ask(group, question, fields)
      : replicas.ask(node, group, question, fields);
    return await withDeadline(clock, clock.monotonicMs() + RETRY_TIMEOUT_MS, asked) ?? NO_LEADER;
  }

  /** Stops all retries. Waiting commands end with `stopping`. */
  close(): void {
    this.#closed = true;
    this.#retries.close();
    this.#forwarder.close();
  }

  /** Asks this node's replica until it has a result or the request times out. */
  #askReplica<T>(ask: () => MaybePromise<T | Unavailable>): MaybePromise<T | Unavailable> {
    const result = ask();
    if (!(result instanceof Promise) && !isLeaderless(result)) return result;
    const deadlineMs = this.#options.clock.monotonicMs() + RETRY_TIMEOUT_MS;
    if (!(result instanceof Promise)) return this.#retryReplica(ask, deadlineMs);
    return result.then((value) =>
      isLeaderless(value) ? this.#retryReplica(ask, deadlineMs) : value
    );
  }

  async #retryReplica<T>(
    ask: () => MaybePromise<T | Unavailable>,
    deadlineMs: number,
  ): Promise<T | Unavailable> {
    const { clock } = this.#options;
    let delayMs = RETRY_PAUSE_MS;
    while (!this.#closed && clock.monotonicMs() < deadlineMs) {
      await pause(clock, delayMs);
      const result = await withDeadline(clock, deadlineMs, ask());
      if (result !== undefined && !isLeaderless(result)) return result;
      delayMs = Math.min(READ_RETRY_MS_MAX, delayMs + RETRY_PAUSE_MS);
    }
    return NO_LEADER;
  }

  /**
   * Asks the presumed leader until one replies.
   *
   * @param start the node to ask first, or the result of this node's replica
   */
  async #askLeader<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
    start: number | MaybePromise<ResultOf<Q> | Unavailable>,
  ): Promise<ResultOf<Q> | Unavailable> {
    const { clock, nodeId } = this.#options;
    const deadlineMs = clock.monotonicMs() + RETRY_TIMEOUT_MS;
    const there = (node: number) => this.#askNode(node, group, question, fields, deadlineMs);
    let redirects = 0;
    let result = typeof start === "number" ? await there(start) : await start;
    while (isLeaderless(result) && !this.#closed && clock.monotonicMs() < deadlineMs) {
      const node = redirectNode(result.leader);
      if (node !== NO_NODE && node !== nodeId && redirects < REDIRECTS_MAX) {
        redirects++;
        result = await there(node);
      } else {
        redirects = 0;
        await pause(clock, RETRY_PAUSE_MS);
        const here = this.local.ask(group, question, fields);
        result = await withDeadline(clock, deadlineMs, here) ?? NO_LEADER;
      }
    }
    return isLeaderless(result) ? NO_LEADER : result;
  }

  async #askNode<Q extends QuestionName>(
    node: number,
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
    deadlineMs: number,
  ): Promise<ResultOf<Q> | Unavailable> {
    const { clock, replicas } = this.#options;
    const asked = replicas.ask(node, group, question, fields);
    // A question changes nothing, so after a timeout it can be retried even if it did arrive.
    const result = await withDeadline(clock, deadlineMs, asked) ?? NOT_LEADER;
    const isStopping = isUnavailable(result) && result.unavailable === "stopping";
    if (isStopping || isLeaderless(result)) replicas.forgetLeader(group, node);
    else replicas.heardLeader(group, node, clock.monotonicMs());
    return isStopping ? NOT_LEADER : result;
  }
}

/** Whether the result is {@linkcode Unavailable}. */
export function isUnavailable(result: unknown): result is Unavailable {
  return typeof result === "object" && result !== null && "unavailable" in result;
}

function isLeaderless(result: unknown): result is Unavailable {
  return isUnavailable(result) &&
    (result.unavailable === "not_leader" || result.unavailable === "no_leader");
}

/** The ids of all groups. */
export function allGroups({ groupCount }: Pick<GroupAccess, "groupCount">): number[] {
  return Array.from({ length: groupCount }, (_, group) => group);
}

/** Asks all groups. Returns their results in order, or the first `Unavailable`. */
export async function askAll<Q extends QuestionName>(
  access: Pick<GroupAccess, "groupCount" | "ask">,
  question: Q,
  fields: FieldsOf<Q>,
): Promise<ResultOf<Q>[] | Unavailable> {
  const groups = allGroups(access);
  const results = await Promise.all(groups.map((group) => access.ask(group, question, fields)));
  const found: ResultOf<Q>[] = [];
  for (const result of results) {
    if (isUnavailable(result)) return result;
    found.push(result);
  }
  return found;
}
