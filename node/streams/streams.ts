import {
  type CommandResult,
  NO_LEADER,
  type PublishedSnapshot,
  type RangeReadBroken,
  type RangeReadRequest,
  type RangeReadResult,
  type RangeReadStart,
  type ReadRequest,
  type ReadResult,
  type Stretch,
  type Unavailable,
  unknownAsNoLeader,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { bucketOf } from "../../protocol/mod.ts";
import {
  BusyStreams,
  type FanOut,
  type FedResult,
  Feed,
  Feeds,
  type GroupAccess,
  groupOf,
  type MaybePromise,
} from "../../shard/mod.ts";
import type { WaitingPage, WaitingQuestion } from "../../shard/later/questions.ts";
import type { CommandOf } from "../../stream/commands.ts";
import {
  type CancelMessage,
  type CreateStream,
  type DeleteStream,
  finalKeyOf,
  isDraft,
  type RetainStream,
  type Retention,
  type StreamFacts,
  type StreamKey,
} from "../../stream/mod.ts";
import type { RoutedAppend } from "../routing/append_retries.ts";
import { retryWhile } from "../routing/retry.ts";
import type { Buckets, MissingBucket } from "./buckets.ts";
import {
  type Followed,
  type ForkLinks,
  isMoved,
  isStreamMissing,
  type Moved,
  notMoved,
} from "./fork_links.ts";
import type { Forks } from "./forks.ts";
import { NewStreams } from "./new_streams.ts";

/**
 * Streams by path. A request goes to the home group of its path, from where `fork_links.ts` takes it
 * to a fork in another group.
 */
export class Streams {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #buckets: Buckets;
  readonly #forks: Forks;
  readonly #links: ForkLinks;
  readonly feeds: Feeds;
  readonly newStreams: NewStreams;
  readonly busy: BusyStreams;

  constructor(access: GroupAccess, clock: Clock, buckets: Buckets, forks: Forks, fanOut: FanOut) {
    this.#access = access;
    this.#clock = clock;
    this.#buckets = buckets;
    this.#forks = forks;
    this.#links = forks.links;
    this.feeds = new Feeds(access, fanOut);
    this.newStreams = new NewStreams(this.feeds, access.groupCount, clock, fanOut);
    this.busy = new BusyStreams(clock, this.feeds);
  }

  /** Home group of a path. A fork at the path can be in another group. */
  homeOf(key: StreamKey): number {
    return groupOf(key, this.#access.groupCount);
  }

  /** The group that has a stream; undefined if the stream doesn't exist. */
  findGroup(key: StreamKey): Promise<number | undefined | Unavailable> {
    return this.#links.findGroup(key);
  }

  /**
   * Returns the group that has a stream, or else the group that its path hashes to. For a draft
   * (a copy that is still being built), this goes by the path that the copy will have.
   */
  async groupFor(key: StreamKey): Promise<number | Unavailable> {
    return await this.findGroup(finalKeyOf(key)) ?? this.homeOf(key);
  }

  /** PUT (protocol §5.1). */
  async create(command: CreateStream, missingBucket: MissingBucket): Promise<CommandResult> {
    if (isDraft(command.key)) {
      const group = await this.groupFor(command.key);
      if (typeof group !== "number") return group;
      if (group !== this.homeOf(command.key)) return await this.#access.submit(group, command);
    }
    const found = await retryWhile(this.#clock, async () => {
      const isKnown = command.fork !== undefined ||
        await this.#buckets.isKnown(bucketOf(command.key), this.homeOf(command.key));
      const result = isKnown ? await this.#create(command) : BUCKET_MISSING;
      return isBucketMissing(result) ? await this.#createFirst(command, missingBucket) : result;
    }, isBucketBusy);
    // The bucket is still being deleted. That says nothing about the stream, so ask for a retry.
    return isBucketBusy(found) ? NO_LEADER : found;
  }

  #create(command: CreateStream): Promise<CommandResult> {
    return command.fork === undefined ? this.#createPlain(command) : this.#forks.create(command);
  }

  /** Creates a stream in a group that may not know its bucket yet. */
  async #createFirst(command: CreateStream, missingBucket: MissingBucket): Promise<CommandResult> {
    const bucket = bucketOf(command.key), home = this.homeOf(command.key);
    // A fork is in the group of its source.
    const source = command.fork?.source ?? command.key;
    const group = command.fork === undefined
      ? home
      : await this.findGroup(source) ?? this.homeOf(source);
    if (typeof group === "object") return group;
    const admitted = await this.#buckets.admit(bucket, group, missingBucket);
    if (!("version" in admitted)) return unknownAsNoLeader(admitted);
    const admission = { group, bucketVersion: admitted.version };
    const result = await this.#create({ ...command, admission });
    if (!isBucketMissing(result)) return result;
    // The admission is outdated, as after a delete of the bucket. Open the bucket explicitly, for a
    // fork also in the home group of its path.
    for (const one of new Set([group, home])) {
      const admitted = await this.#buckets.admit(bucket, one, missingBucket);
      if (!("version" in admitted)) return unknownAsNoLeader(admitted);
      const failure = await this.#buckets.open(bucket, one, admitted.version);
      if (failure !== undefined) return unknownAsNoLeader(failure);
    }
    const last = await this.#create(command);
    return isBucketMissing(last) ? BUCKET_BUSY : last;
  }

  /** POST (protocol §5.2). */
  append(command: RoutedAppend): Promise<CommandResult> {
    if (this.busy.isCounting) {
      const { start = 0, end = 0 } = command.body?.data ?? {};
      this.busy.add(command.key, end - start);
    }
    return new Promise((resolve) => {
      this.#access.propose(this.homeOf(command.key), command, (result) => {
        resolve(isElsewhere(result) ? this.#forward(result, command) : result);
      });
    });
  }

  /** Returns a page of a stream's scheduled messages. */
  async waiting(question: WaitingQuestion): Promise<WaitingPage | Refused | Unavailable> {
    const stream = await this.#locate(question.key, question.incarnation);
    if (!("group" in stream)) return stream;
    const found = await this.#access.ask(stream.group, "waiting", question);
    return "unavailable" in found ? found : found.page ?? NOT_FOUND;
  }

  /** Returns the limits that apply to a stream, and those that it would have without its own. */
  async limitsOf(
    key: StreamKey,
    incarnation: string | undefined,
  ): Promise<Record<"present" | "inherited", Retention | undefined> | Refused | Unavailable> {
    const stream = await this.#locate(key, incarnation);
    if (!("group" in stream)) return stream;
    // Not the bucket's home group, whose latest change may not have reached the stream yet.
    const found = await this.#access.ask(stream.group, "bucket", { bucket: bucketOf(key) });
    if ("unavailable" in found) return found;
    return { present: stream.facts.retention, inherited: found.view?.retention };
  }

  /** Returns the facts of a stream, and the group that has it. */
  async #locate(
    key: StreamKey,
    incarnation: string | undefined,
  ): Promise<{ facts: StreamFacts; group: number } | Refused | Unavailable> {
    const read = await this.read({ key, incarnation, from: "now", maxBytes: 0, touch: false });
    if (!("plan" in read)) return read;
    const { facts } = read.plan;
    const group = facts.origin === undefined ? this.homeOf(key) : await this.findGroup(key);
    return typeof group === "number" ? { facts, group } : group ?? NOT_FOUND;
  }

  /** Changes the limits of a stream, cancels one of its scheduled messages, or extends a copy. */
  async change(command: Change): Promise<CommandResult> {
    // A step that extends an existing copy goes to the group that has the unfinished copy (the
    // draft). Other steps can make the draft visible, which only the path's home group may do.
    if (command.type === "copy_step" && command.isExtension) {
      return await this.#submitToDraft(command);
    }
    const result = await this.#access.submit(this.homeOf(command.key), command);
    return isElsewhere(result) ? await this.#forward(result, command) : result;
  }

  /** DELETE (protocol §5.4). */
  async delete(command: DeleteStream): Promise<CommandResult> {
    if (isDraft(command.key)) return await this.#submitToDraft(command);
    const result = await this.#access.submit(this.homeOf(command.key), command);
    const send = (group: number) => this.#forks.delete(group, command);
    return isElsewhere(result) ? await this.#links.forwardWrite(command.key, result, send) : result;
  }

  #forward(homeResult: CommandResult, command: RoutedAppend | Change): Promise<CommandResult> {
    const send = (group: number) => this.#access.submit(group, command);
    return this.#links.forwardWrite(command.key, homeResult, send);
  }

  async #submitToDraft(command: DeleteStream | CommandOf<"copy_step">): Promise<CommandResult> {
    const group = await this.groupFor(command.key);
    return typeof group === "number" ? await this.#access.submit(group, command) : group;
  }

  /** GET and HEAD. */
  read(request: ReadRequest): MaybePromise<Exclude<ReadResult, Moved>> {
    return this.#read(request.key, (group) => this.#access.read(group, request));
  }

  /**
   * The first read of a live reader. In the same visit to the stream's group, it may open the feed
   * that {@linkcode Streams.watch} then finds. The caller must cancel the result's `feed` afterwards.
   */
  readLive(request: ReadRequest): MaybePromise<Exclude<FedResult, Moved>> {
    return this.#read(request.key, (group) => this.feeds.read(group, request));
  }

  /** Begins a range read. The caller must end it. */
  beginRangeRead(request: RangeReadRequest): Promise<RangeRead | RangeReadRefusal> {
    return this.#links.read(request.key, async (group) => {
      const begun = await this.#access.ask(group, "begin_bootstrap", request);
      return "bootstrap" in begun ? new RangeRead(this.#access, group, begun.bootstrap) : begun;
    });
  }

  /**
   * Returns a stream's feed for a live read; undefined if the incarnation has ended, or no replica
   * replied in time. Its readers extend the stream's TTL, unless `touch` is false.
   */
  watch(key: StreamKey, incarnation: string, touch = true): MaybePromise<Feed | undefined> {
    const open = (group: number) => this.feeds.open(group, key, incarnation, touch);
    return this.feeds.find(key, incarnation, touch) ??
      this.#links.read(key, open).then((found) => found instanceof Feed ? found : undefined);
  }

  async #createPlain(command: CreateStream): Promise<CommandResult> {
    return await retryWhile(this.#clock, async () => {
      const result = await this.#access.submit(this.homeOf(command.key), command);
      if (isMoved(result)) return await this.#forks.createAtLink(result, command);
      // If the fork has been created, this links it, which ends the reservation.
      if (isReserved(result)) await this.#links.find(command.key);
      return result;
    }, isReserved);
  }

  #read<Result extends object>(
    key: StreamKey,
    send: (group: number) => MaybePromise<Result>,
  ): MaybePromise<Followed<Result>> {
    const follow = (result: Result): MaybePromise<Followed<Result>> =>
      isMoved(result) ? this.#links.forwardRead(key, result, send) : notMoved(result);
    const result = send(this.homeOf(key));
    return result instanceof Promise ? result.then(follow) : follow(result);
  }
}

type Change = RetainStream | CancelMessage | CommandOf<"copy_step">;
type Refused = Extract<CommandResult, { refused: unknown }>;

const NOT_FOUND = { refused: "stream_not_found" } as const;
const BUCKET_MISSING: CommandResult = { refused: "bucket_not_found" };
const BUCKET_BUSY: CommandResult = { refused: "bucket_busy" };

/** Whether the stream is, or could be, stored outside the home group of its path. */
function isElsewhere(result: CommandResult): boolean {
  return isMoved(result) || isStreamMissing(result);
}

function isReserved(result: CommandResult): boolean {
  return "refused" in result && result.refused === "path_reserved";
}

function isBucketBusy(result: CommandResult): boolean {
  return "refused" in result && result.refused === "bucket_busy";
}

function isBucketMissing(result: CommandResult): boolean {
  return "refused" in result && result.refused === "bucket_not_found";
}

/** The reason why a range read can't begin. */
export type RangeReadRefusal = Exclude<
  RangeReadResult,
  { bootstrap: unknown } | Moved
>;

/** A range read in progress, in the group that has the stream. */
export class RangeRead {
  readonly #access: GroupAccess;
  readonly #group: number;
  readonly #start: RangeReadStart;

  constructor(access: GroupAccess, group: number, start: RangeReadStart) {
    this.#access = access;
    this.#group = group;
    this.#start = start;
  }

  /** The stream when the range read began. Its messages follow, from `earliest` to `tail`. */
  get facts(): StreamFacts {
    return this.#start.facts;
  }

  /** The StreamSnapshot before the messages. */
  get snapshot(): PublishedSnapshot | undefined {
    return this.#start.snapshot;
  }

  /** Returns the next messages. Await the result before calling this again. */
  next(): MaybePromise<Stretch | RangeReadBroken | Unavailable> {
    return this.#ask("next_stretch");
  }

  /** Bytes of the snapshot, at most 1 MiB. */
  async fetch(
    { object }: PublishedSnapshot,
    offset: number,
    length: number,
  ): Promise<Uint8Array | Unavailable> {
    return await this.#access.ask(this.#group, "fetch", { object, offset, length });
  }

  /** Tells the group that the client is still reading. */
  renew(): void {
    void this.#ask("renew_bootstrap");
  }

  /** Ends the range read. Can be called more than once. */
  end(): void {
    void this.#ask("end_bootstrap");
  }

  #ask<Q extends "next_stretch" | "renew_bootstrap" | "end_bootstrap">(question: Q) {
    const { session, sessionNode } = this.#start, fields = { session, sessionNode };
    return this.#access.ask(this.#group, question, fields);
  }
}
