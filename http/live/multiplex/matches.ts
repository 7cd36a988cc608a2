import { pathIn, type Pattern, type StreamKey } from "../../../stream/mod.ts";
import type { Credentials } from "../../auth/mod.ts";
import { covered } from "../../streams/buckets.ts";
import type { MultiplexContext } from "./context.ts";
import { knownHashOf, type ResumePoints } from "./resume_points.ts";
import { mayRead } from "./permissions.ts";

/**
 * Limits how many streams patterns can add to a response. The limits are needed because
 * each event `id` lists the client's position in every one of these streams.
 */
export interface MatchLimits {
  /** The most existing streams that one pattern adds. Streams created later don't count. */
  readonly existing: number;
  /** The maximum number of matched streams. Above it, the oldest match is evicted. */
  readonly all: number;
}

/** The limits for browsers, which send the last event `id` back in a header. */
export const HEADER_LIMITS: MatchLimits = { existing: 100, all: 500 };
/** The limits for clients that send the last event `id` back in a request body. */
export const BODY_LIMITS: MatchLimits = { existing: 1_000, all: 1_000 };
/** The limits for clients that only need an `id` on the first event (`ids=first`). */
export const ONE_ID_LIMITS: MatchLimits = { existing: 10_000, all: 10_000 };
/**
 * The most pages of a bucket's stream list that are read to find the streams that the
 * client's last event `id` refers to.
 */
const PAGES_MAX = 10;
const END = { items: [], hasMore: false } as const;

/** The parameters of a pattern search: the client's permissions and known streams. */
export interface Search {
  readonly credentials: Credentials | undefined;
  /** The client's positions from its last `id`; undefined on its first request. */
  readonly places: ResumePoints | undefined;
  readonly limits: MatchLimits;
}

/** The callbacks that are told about the streams that match a pattern. */
export interface MatchesReader {
  /** Called for a matching stream that has just been created. */
  onCreated(key: StreamKey): void;
  /**
   * Called if the pattern matches more streams than the response includes.
   *
   * @param isSure false if the search stopped early, so that there may be no more matches
   */
  onMore(pattern: Pattern, isSure: boolean): void;
  /** Called if matches may have been missed, or new streams can no longer be detected. */
  onLost(): void;
}

/** The result of {@linkcode findMatches}. */
export interface Matches {
  /** The matching streams that exist. */
  readonly keys: readonly StreamKey[];
  /** Whether no other stream matches. */
  readonly isComplete: boolean;
  /** Stops the reports of new streams. */
  readonly leave: () => void;
}

/** Lists the existing streams that match a pattern, and reports each new one. */
export async function findMatches(
  { clock, streams, listings }: MultiplexContext,
  pattern: Pattern,
  { credentials, places, limits: { existing } }: Search,
  reader: MatchesReader,
): Promise<Matches> {
  const bucket = pattern.first ?? "";
  const isMatch = (key: StreamKey) => pattern.matches(nameOf(key)) && mayRead(credentials, key);
  const leave = await streams.newStreams.follow(bucket, {
    onCreated: (key) => {
      if (isMatch(key)) reader.onCreated(key);
    },
    onLost: () => reader.onLost(),
  });
  const known = places?.matched;
  let missing = known?.size ?? 0;
  // With `hasMore`, the known streams count toward the limit. Without it, all unknown streams
  // are new, so they get the whole limit.
  const othersMax = places?.hasMore ? Math.max(0, existing - missing) : existing;
  let others = 0;
  let pages = 0;
  let isCut = false;
  const listing = await covered(
    clock,
    { prefix: pattern.prefix.slice(bucket.length + 1), after: "", limit: Infinity },
    credentials?.streams?.prefixIn(bucket) ?? "",
    async (page) => {
      if (others > othersMax && missing === 0) return END;
      isCut = pages === PAGES_MAX;
      pages++;
      return isCut ? END : await listings.streams(bucket, page);
    },
    ({ streamId }) => streamId,
    (id) => {
      const key = `${bucket}/${id}`;
      if (!isMatch(key)) return false;
      const isKnown = known !== undefined && knownHashOf(known, key) !== undefined;
      if (!isKnown) return ++others <= othersMax;
      missing--;
      return true;
    },
  );
  // End the response if the listing failed. The client retries, perhaps at another node.
  if ("unavailable" in listing) reader.onLost();
  const items = "unavailable" in listing ? [] : listing.items;
  const isSure = others > othersMax;
  if (isSure || isCut) reader.onMore(pattern, isSure);
  const keys = items.map(({ streamId }) => `${bucket}/${streamId}`);
  return { keys, isComplete: !isSure && !isCut, leave };
}

/** Returns the name under which clients see a stream key. */
export function nameOf(key: StreamKey): string {
  return pathIn("", key) ?? key;
}
