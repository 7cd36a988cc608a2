import type { CopiedSubscriptions, CopyChanges } from "../../../protocol/mod.ts";
import { CallError } from "../../client.ts";
import { ChangeFeed } from "./changes.ts";
import { bucketsIn, streamsIn } from "./listing.ts";
import type { StreamSelection } from "../stream_selection.ts";
import { openProtocolStream } from "./protocol_reader.ts";
import { isOutage, type Remote, unless } from "../remote.ts";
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
import type { Logs } from "../rollback.ts";
import { type Transfers, transfersIn } from "../transfers.ts";
import {
  capturePath,
  describePath,
  lacksSubscription,
  subscriptionsIn,
  ursulaBucket,
  ursulaStream,
} from "./ursula_reader.ts";

/** How many streams go into one batch, if the operator has listed the streams by name. */
const BATCH_NAMES = 1_000;

const STATE = "producers, inputs, subscriptions and their open jobs";
const WITHOUT_PERMISSION =
  `${STATE}, because the source's token lacks the scope write or the permission manage`;
const WITHOUT_ROUTES = `the times of messages, ${STATE}, because the source doesn't show them`;

/** The kind of source: Ursula, or another server. */
type Kind = "ursula" | "other";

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
}

/** A source that is a running Durable Streams server. */
export class ServerSource implements Source {
  readonly #options: ServerSourceOptions;
  readonly #names: ReadonlySet<string> | undefined;
  readonly #feed: ChangeFeed;
  #hasRoutes = false;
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
  changes(): Promise<CopyChanges | undefined> {
    return this.#ifSupported(() => this.#feed.next());
  }

  logs(): Promise<Logs | undefined> {
    return this.#ifSupported(() => this.#feed.logs());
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
    if (await this.#kind === "other") return undefined;
    try {
      const found = await request();
      this.#hasRoutes = true;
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
    if (kind !== "ursula") return undefined;
    return await ursulaBucket(this.#options.remote, id).catch(unless(403));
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
      const { cluster, stream } = await capturePath(remote, name, { since });
      if (stream && !stream.work) omit(WITHOUT_PERMISSION);
      return {
        cluster,
        isExact: true,
        stream: stream ? ursulaStream(remote, name, stream) : undefined,
      };
    }
    omit(WITHOUT_ROUTES);
    const paths = this.#options.pathsOf(name);
    let stream: SourceStream | undefined;
    for (const path of new Set(paths)) {
      stream ??= await openProtocolStream(remote, path);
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

  /** Detects and caches the kind of server. `name` must be a stream that the token can read. */
  #kindAt(name: string): Promise<Kind> {
    return this.#kind ??= this.#findKind(name).catch((error) => {
      this.#kind = undefined;
      throw error;
    });
  }

  async #findKind(name: string): Promise<Kind> {
    try {
      await describePath(this.#options.remote, name);
      return "ursula";
    } catch (error) {
      if (!(error instanceof CallError) || isOutage(error)) throw error;
      if (error.status === 401 || error.code === "forbidden") throw error;
      return "other";
    }
  }
}

function withoutList(error: unknown): never {
  const hasNone = error instanceof CallError && [200, 400, 404, 405].includes(error.status);
  if (!hasNone) throw error;
  throw new FatalCopyError(
    `cannot list the streams of the source (${error.message}); if it has no lists, write their ` +
      "names into a file, and add --names FILE",
  );
}
