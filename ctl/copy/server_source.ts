import { pathsOf } from "../../client/encoding/path.ts";
import { type FoldJson, formatOffset } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { CliError } from "../errors.ts";
import { bucketsIn, streamsIn } from "./listing.ts";
import type { Place } from "./place.ts";
import { openProtocolStream } from "./protocol_reader.ts";
import { isOutage, type Remote, unless } from "./remote.ts";
import {
  Hopeless,
  type Listed,
  type Source,
  type SourceBucket,
  type SourcePath,
  type SourceStream,
} from "./source.ts";
import { describePath, ursulaBucket, ursulaStream } from "./ursula_reader.ts";

/** Named streams in one batch. */
const BATCH_NAMES = 1_000;

/** What a server turns out to be: this release or a later one, an older one, or anything else. */
type Kind = "ursula" | "older" | "other";

/** Options of a {@linkcode ServerSource}. */
export interface ServerSourceOptions {
  readonly remote: Remote;
  readonly place: Place;
  /** The streams, if the operator has named them. */
  readonly names: readonly string[] | undefined;
  /** The path of a stream, in case the server is no Ursula. */
  readonly pathOf: (name: string) => string;
  /** Tells the operator something. */
  readonly note: (text: string) => Promise<void>;
}

/** A running server of the protocol. */
export class ServerSource implements Source {
  readonly #options: ServerSourceOptions;
  #kind: Promise<Kind> | undefined;

  constructor(options: ServerSourceOptions) {
    this.#options = options;
  }

  async buckets(): Promise<readonly string[]> {
    const { remote, place, names } = this.#options;
    if (names !== undefined || place.prefix !== "") return [];
    return await bucketsIn(remote, place).catch(withoutList);
  }

  async bucket(id: string): Promise<SourceBucket | undefined> {
    const kind = await this.#kindAt(`${id}/a`).catch(unless(403));
    // A token for some streams may not read their bucket. They get its settings as their own then.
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

  async open(name: string): Promise<SourcePath> {
    const { remote, pathOf } = this.#options;
    const kind = await this.#kindAt(name);
    if (kind === "ursula") {
      const { cluster, stream } = await describePath(remote, name);
      return {
        cluster,
        isExact: true,
        stream: stream ? ursulaStream(remote, name, stream) : undefined,
      };
    }
    const stream = kind === "older"
      ? await this.#openOlder(name)
      : await openProtocolStream(remote, pathOf(name));
    const path = kind === "older" ? pathsOf(name).flat : pathOf(name);
    return { cluster: remote.url + path, isExact: false, stream };
  }

  async #openOlder(name: string): Promise<SourceStream | undefined> {
    const { remote } = this.#options;
    const { bucketed, flat } = pathsOf(name);
    // Snapshots only have the first form of a path, which a stream called `streams` doesn't have.
    const path = bucketed.endsWith("/streams") ? flat : bucketed;
    // For `-1`, a compacted stream would return its rows.
    const stream = await openProtocolStream(remote, path, formatOffset(0));
    const fold = stream && await remote.json<FoldJson>(`${bucketed}/fold`).catch(unless(404));
    if (stream === undefined || fold === undefined) return stream;
    const { description } = stream;
    const isOnlyCopy = description.first_position > 0 && description.base === undefined;
    if (fold.module !== undefined || isOnlyCopy) {
      throw new CliError("its fold can only be copied after an upgrade of the source");
    }
    return { ...stream, description: { ...description, fold } };
  }

  /** Asks once, with a stream that the token can read. */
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
      // The Ursula in Rust has the same errors, but no such route.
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

function withoutList(error: unknown): never {
  const hasNone = error instanceof CallError && [200, 400, 404, 405].includes(error.status);
  if (!hasNone) throw error;
  throw new Hopeless(
    `cannot list the streams of the source (${error.message}); if it has no lists, write their ` +
      "names into a file, and add --names FILE",
  );
}
