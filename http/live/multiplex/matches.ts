import { pathIn, type Pattern, type StreamKey } from "../../../stream/mod.ts";
import type { Credentials } from "../../auth/mod.ts";
import { covered } from "../../streams/buckets.ts";
import type { MultiplexContext } from "./context.ts";
import { knownHashOf, type Places } from "./places.ts";
import { mayRead } from "./rights.ts";

/** How many streams patterns add to a response. Each `id` contains them all. */
export interface MatchLimits {
  /** How many existing ones a pattern adds. New ones are always added. */
  readonly existing: number;
  /** If there are more, the response leaves out those that it has had for the longest time. */
  readonly all: number;
}

/** For browsers, which send the `id` as a header. */
export const HEADER_LIMITS: MatchLimits = { existing: 100, all: 500 };
/** For clients that send the `id` in a body. */
export const BODY_LIMITS: MatchLimits = { existing: 1_000, all: 1_000 };
/** For those that only need the first one. */
export const ONE_ID_LIMITS: MatchLimits = { existing: 10_000, all: 10_000 };
/** How many pages of names are read to find streams that the client knows. */
const PAGES_MAX = 10;
const END = { items: [], hasMore: false } as const;

/** What a client may read, and what it already knows. */
export interface Search {
  readonly credentials: Credentials | undefined;
  /** Where it was, unless it comes for the first time. */
  readonly places: Places | undefined;
  readonly limits: MatchLimits;
}

/** Gets the streams that a pattern matches. */
export interface MatchesReader {
  /** @param isNew it was created just now */
  onMatch(key: StreamKey, isNew: boolean): void;
  /**
   * Called if there are others, which the response doesn't have.
   *
   * @param isSure false if there may be none, because a search through all names takes too long
   */
  onMore(pattern: Pattern, isSure: boolean): void;
  /** Called when some may be missed, or new ones from now on. */
  onLost(): void;
}

/** Finds the streams that a pattern matches, then new ones until the returned function is called. */
export async function findMatches(
  { clock, streams, listings }: MultiplexContext,
  pattern: Pattern,
  { credentials, places, limits: { existing } }: Search,
  reader: MatchesReader,
): Promise<() => void> {
  const bucket = pattern.first ?? "";
  const isMatch = (key: StreamKey) => pattern.matches(nameOf(key)) && mayRead(credentials, key);
  const leave = await streams.newStreams.follow(bucket, {
    onCreated: (key) => {
      if (isMatch(key)) reader.onMatch(key, true);
    },
    onLost: () => reader.onLost(),
  });
  const known = places?.matched;
  let missing = known?.size ?? 0;
  // The client was told that there are more than it knows. Otherwise, all others are new.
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
      isCut = pages++ === PAGES_MAX;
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
  // The client tries again, perhaps at another node.
  if ("unavailable" in listing) reader.onLost();
  else for (const { streamId } of listing.items) reader.onMatch(`${bucket}/${streamId}`, false);
  const isSure = others > othersMax;
  if (isSure || isCut) reader.onMore(pattern, isSure);
  return leave;
}

/** How a client sees a key. */
export function nameOf(key: StreamKey): string {
  return pathIn("", key) ?? key;
}
