import { findPathBelow, pathsOf } from "../../client/encoding/path.ts";
import {
  type CopiedMessage,
  type CopiedSubscriptions,
  COPY_PATHS,
  type CopyChanges,
  type FoldJson,
  formatOffset,
} from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { CliError } from "../errors.ts";
import { ChangeFeed } from "./changes.ts";
import { bucketsIn, streamsIn } from "./listing.ts";
import type { StreamSelection } from "./stream_selection.ts";
import { openProtocolStream } from "./protocol_reader.ts";
import { isOutage, type Remote, unless } from "./remote.ts";
import {
  FatalCopyError,
  type Listed,
  type Source,
  type SourceBucket,
  type SourceDescription,
  type SourcePath,
  type SourceStream,
  Unreadable,
} from "./source.ts";
import type { Logs } from "./rollback.ts";
import { without } from "./state.ts";
import { type Transfers, transfersIn } from "./transfers.ts";
import {
  capturePath,
  describePath,
  foldSourceOf,
  jsonFor,
  lacksSubscription,
  listScheduled,
  scheduleChanged,
  subscriptionsIn,
  ursulaBucket,
  ursulaStream,
} from "./ursula_reader.ts";

/** How many streams go into one batch, if the operator has listed the streams by name. */
const BATCH_NAMES = 1_000;

/**
 * The error codes with which a cluster rejects a route because some of its nodes run an older
 * release that lacks the route.
 */
const OLDER = ["not_found", "upgrade_unfinished"];
const STATE = "producers, inputs, subscriptions and their open jobs";
const WITHOUT_PERMISSION =
  `${STATE}, because the source's token lacks the scope write or the permission manage`;
const WITHOUT_UPGRADE = `${STATE}, because the source runs an older release`;
const WITHOUT_ROUTES = `the times of messages, ${STATE}, because the source doesn't show them`;

/** The kind of source: Ursula with the copy routes, an older Ursula, or another server. */
type Kind = "ursula" | "older" | "other";

/** Options of a {@linkcode ServerSource}. */
export interface ServerSourceOptions {
  readonly remote: Remote;
  readonly place: StreamSelection;
  /** The names of the streams to copy, if the operator has listed them with `--names`. */
  readonly names: readonly string[] | undefined;
  /** Returns the candidate paths of a stream on a server that isn't Ursula. */
  readonly pathsOf: (name: string) => readonly string[];
  /** Called with a description of data that the source doesn't expose. */
  readonly omit: (what: string) => void;
  /** Prints a note for the operator. */
  readonly note: (text: string) => Promise<void>;
}

/** A source that is a running Durable Streams server. */
export class ServerSource implements Source {
  readonly #options: ServerSourceOptions;
  readonly #names: ReadonlySet<string> | undefined;
  readonly #feed: ChangeFeed;
  #hasRoutes = false;
  #tellsIfPartial = false;
  #kind: Promise<Kind> | undefined;

  constructor(options: ServerSourceOptions) {
    this.#options = options;
    this.#names = options.names && new Set(options.names);
    this.#feed = new ChangeFeed(options.remote, options.place);
  }

  /** Whether the operator has named individual streams, rather than a bucket or a prefix. */
  get isNamed(): boolean {
    return this.#names !== undefined || this.#options.place.isStream;
  }

  includes(name: string): boolean {
    return this.#names?.has(name) ?? this.#options.place.includes(name);
  }

  /** Returns the changes since the last call, or undefined if the server has no change feed. */
  async changes(): Promise<CopyChanges | undefined> {
    // Ask whether the token is limited before polling the feed. If that request failed afterwards,
    // the changes that the feed had just returned would be lost.
    const isLimited = this.#tellsIfPartial || await this.#ifSupported(() => this.#askIfLimited());
    const changes = await this.#ifSupported(() => this.#feed.next());
    this.#tellsIfPartial = changes?.partial !== undefined;
    return changes && { partial: isLimited ?? true, ...changes };
  }

  logs(): Promise<Logs | undefined> {
    return this.#ifSupported(() => this.#feed.logs());
  }

  /**
   * Returns whether the token is limited to some streams, which the feed of 0.6.0 doesn't report.
   * Probes the quotas route, which requires access to whole buckets.
   */
  async #askIfLimited(): Promise<boolean> {
    const { remote, place } = this.#options;
    return !await jsonFor(remote, COPY_PATHS.quotas, { prefix: place.text }).catch(unless(403));
  }

  /** Returns the server's records of copies and restores, or undefined if it keeps none. */
  transfers(): Promise<Transfers | undefined> {
    return this.#ifSupported(() => transfersIn(this.#options.remote, this.#options.place));
  }

  async subscriptions(): Promise<CopiedSubscriptions | undefined> {
    const { remote, place } = this.#options;
    return await this.#ifSupported(() => subscriptionsIn(remote, place.text));
  }

  lacksSubscription(id: string): Promise<boolean> {
    return lacksSubscription(this.#options.remote, id);
  }

  /**
   * Sends a request to a copy route, and returns undefined if the server lacks it. Other servers
   * and proxies can return any error for that, so errors only count once a copy route has worked.
   */
  async #ifSupported<T>(request: () => Promise<T>): Promise<T | undefined> {
    const kind = await this.#kind;
    if (kind === "other" || kind === "older") return undefined;
    try {
      const found = await request().catch(unless(...OLDER));
      this.#hasRoutes ||= found !== undefined;
      return found;
    } catch (error) {
      if (this.#hasRoutes || !(error instanceof CallError) || isOutage(error)) throw error;
    }
  }

  async buckets(): Promise<readonly string[]> {
    const { remote, place, names } = this.#options;
    if (names !== undefined || place.prefix !== "") return [];
    return await bucketsIn(remote, place).catch(withoutList);
  }

  async bucket(id: string): Promise<SourceBucket | undefined> {
    const kind = await this.#kindAt(`${id}/a`).catch(unless(403));
    // A token that is limited to some streams may get a 403 for the bucket. The bucket's settings
    // are then copied onto each stream instead.
    const found = kind === undefined || kind === "other"
      ? undefined
      : await ursulaBucket(this.#options.remote, id).catch(unless(403));
    const hasNoModule = kind === "older" && found?.fold?.module !== undefined;
    return hasNoModule ? { ...found, fold: undefined } : found;
  }

  async *batches(): AsyncGenerator<readonly Listed[]> {
    const { remote, place, names = place.isStream ? [place.text] : undefined } = this.#options;
    for (let at = 0; at < (names?.length ?? 0); at += BATCH_NAMES) {
      yield names?.slice(at, at + BATCH_NAMES).map((name) => ({ name })) ?? [];
    }
    try {
      if (names === undefined) yield* streamsIn(remote, place);
    } catch (error) {
      withoutList(error);
    }
  }

  async open(name: string, since: string = "all"): Promise<SourcePath> {
    const { remote, omit } = this.#options;
    const kind = await this.#kindAt(name);
    if (kind === "ursula") {
      const captured = await capturePath(remote, name, { since }).catch(unless(...OLDER));
      const { cluster, stream } = captured ?? await describeOlder(remote, name);
      if (stream && !stream.work) omit(captured ? WITHOUT_PERMISSION : WITHOUT_UPGRADE);
      return {
        cluster,
        isExact: true,
        stream: stream ? ursulaStream(remote, name, stream) : undefined,
      };
    }
    omit(WITHOUT_ROUTES);
    const paths = kind === "older" ? [pathsOf(name).flat] : this.#options.pathsOf(name);
    let stream: SourceStream | undefined;
    for (const path of new Set(paths)) {
      stream ??=
        await (kind === "older" ? this.#openOlder(name) : openProtocolStream(remote, path));
    }
    return { cluster: remote.url + paths.at(-1), isExact: false, stream };
  }

  async describe(name: string): Promise<SourceDescription | undefined> {
    const found = await capturePath(this.#options.remote, name, {}).catch(unless(403));
    if (found === undefined) {
      throw new Unreadable(`the source's token must be able to read /${name}`);
    }
    return found.stream ?? undefined;
  }

  async #openOlder(name: string): Promise<SourceStream | undefined> {
    const { remote } = this.#options;
    const paths = pathsOf(name);
    // Prefer `/BUCKET/STREAM` to `/v1/stream/…`, because snapshots are only served below the
    // former. A stream named `streams` has no such path.
    const path = findPathBelow(paths, "") ?? paths.flat;
    // Start at offset 0, not `-1`, for which a compacted stream would return its current rows
    // instead of its messages.
    const stream = await openProtocolStream(remote, path, formatOffset(0));
    const fold = stream && await remote.json<FoldJson>(foldSourceOf(name)).catch(unless(404));
    if (stream === undefined || fold === undefined) return stream;
    const { description } = stream;
    const isOnlyCopy = description.first_position > 0 && description.base === undefined;
    if (fold.module !== undefined || isOnlyCopy) {
      throw new CliError("its fold can only be copied after an upgrade of the source");
    }
    return { ...stream, description: { ...description, fold } };
  }

  /** Detects and caches the kind of server. `name` must be a stream that the token can read. */
  #kindAt(name: string): Promise<Kind> {
    return this.#kind ??= this.#findKind(name).catch((error) => {
      this.#kind = undefined;
      throw error;
    });
  }

  async #findKind(name: string): Promise<Kind> {
    const { remote, note } = this.#options;
    try {
      await describePath(remote, name);
      return "ursula";
    } catch (error) {
      if (!(error instanceof CallError) || isOutage(error)) throw error;
      if (error.status === 401 || error.code === "forbidden") throw error;
      if (error.code !== "not_found") return "other";
      // This is either an older release or the Rust implementation of Ursula, since both have the
      // same error codes. Tell them apart by the health route, which the Rust one lacks.
      const health = await remote.json("/__ursula/health").then(
        () => true,
        (error) => isOutage(error) ? Promise.reject(error) : [401, 403].includes(error.status),
      );
      if (!health) return "other";
      await note(
        "the source runs an older release, which only tells where JSON messages end, and not which " +
          "streams were deleted; for an exact copy, upgrade it first",
      );
      return "older";
    }
  }
}

/**
 * Describes a stream of an older release, which can't return the tail and the scheduled messages
 * atomically. Lists the messages before and after reading the tail, and requires them to match.
 */
async function describeOlder(
  remote: Remote,
  name: string,
): Promise<{ readonly cluster: string; readonly stream: SourceDescription | null }> {
  let { cluster, stream } = await describePath(remote, name);
  let scheduled: CopiedMessage[] = [];
  if (stream?.messages_for_later) {
    const query = { incarnation: stream.incarnation };
    const before = await listScheduled(remote, name, query);
    ({ cluster, stream } = await describePath(remote, name));
    scheduled = without(before, without(before, await listScheduled(remote, name, query)));
    if (scheduled.length !== stream?.messages_for_later) throw scheduleChanged();
  }
  if (stream === null) return { cluster, stream };
  const { incarnation, first_offset, first_position, tail_offset, tail_position: to } = stream;
  const shift = Number(tail_offset) - to;
  // Older releases don't report where offsets jump ahead of positions. So the mapping between them
  // is only known if they differ by the same amount at both ends of the stream.
  const offsets = Number(first_offset) - first_position === shift
    ? [{ incarnation, shift, to }]
    : undefined;
  return { cluster, stream: { ...stream, scheduled, offsets, history: offsets } };
}

function withoutList(error: unknown): never {
  const hasNone = error instanceof CallError && [200, 400, 404, 405].includes(error.status);
  if (!hasNone) throw error;
  throw new FatalCopyError(
    `cannot list the streams of the source (${error.message}); if it has no lists, write their ` +
      "names into a file, and add --names FILE",
  );
}
