import { DEFAULT_BUCKET } from "../../protocol/mod.ts";
import { UsageError } from "../errors.ts";
import { shellWord } from "../shell.ts";

const FLAT = /\/v1\/streams?(?=\/|$)/;

/** A selection of streams: all streams, a bucket, a prefix, or a single stream. */
export class StreamSelection {
  /** A stream's name, or the prefix of all selected names, which is empty or ends with `/`. */
  readonly text: string;

  /**
   * @param path such as `/`, `/users`, `/users/kim/` or `/users/kim`, without percent-encoding
   * @throws {UsageError}
   */
  constructor(path: string) {
    const text = path.replace(/^\//, "");
    // Reject empty segments: `/users/$ID/` expands to `/users//` if the variable is unset.
    if (path === "" || text !== "" && /(^|\/)\.{0,2}\/|(^|\/)\.\.?$/.test(text)) {
      throw new UsageError(
        "expected a stream, a prefix or a bucket, such as /users/kim/notes, /users/kim/ or " +
          `/users, got ${JSON.stringify(path)}`,
      );
    }
    this.text = text === "" || text.includes("/") ? text : `${text}/`;
  }

  get isStream(): boolean {
    return this.text !== "" && !this.text.endsWith("/");
  }

  /** The bucket id, or undefined if all buckets are selected. */
  get bucket(): string | undefined {
    return this.text === "" ? undefined : this.text.slice(0, this.text.indexOf("/"));
  }

  /** The part of `text` after the bucket. */
  get prefix(): string {
    return this.text.slice(this.text.indexOf("/") + 1);
  }

  includes(name: string): boolean {
    return this.isStream ? name === this.text : name.startsWith(this.text);
  }

  toString(): string {
    return `/${this.prefix === "" ? this.bucket ?? "" : this.text}`;
  }
}

/** Maps stream names between the source and the target. */
export class Renaming {
  readonly from: StreamSelection;
  readonly to: StreamSelection;

  /** @param to undefined to keep the names @throws {UsageError} */
  constructor(from: StreamSelection, to: StreamSelection = from) {
    if (to.isStream && !from.isStream) {
      throw new UsageError(
        `${to} is one stream; for the streams below it, use ${shellWord(`${to}/`)}`,
      );
    }
    this.from = from;
    // Like a file copied into a directory, the stream keeps the last part of its name.
    const isInto = from.isStream && !to.isStream;
    this.to = isInto
      ? new StreamSelection(to.text + from.text.slice(from.text.lastIndexOf("/") + 1))
      : to;
  }

  /**
   * Whether streams have the same names in the target as in the source. Event ids and subscriptions
   * are only carried over if they do.
   */
  get keepsNames(): boolean {
    return this.from.text === this.to.text;
  }

  targetOf(name: string): string {
    const renamed = this.to.text + name.slice(this.from.text.length);
    return renamed.includes("/") ? renamed : `${DEFAULT_BUCKET}/${renamed}`;
  }

  sourceOf(name: string): string {
    return this.from.text + name.slice(this.to.text.length);
  }
}

/** A URL on the command line. */
export interface SelectionUrl {
  /** The URL of the server, without a slash at its end. */
  readonly server: string;
  /**
   * Whether the URL uses the `/v1/stream/` form. There, a path with a single segment names a stream
   * rather than a bucket.
   */
  readonly isFlat: boolean;
  /** The path after the server, without percent-encoding. It begins with a slash. */
  readonly path: string;
}

/**
 * Parses a URL that selects streams. Returns undefined if `text` isn't a URL.
 *
 * @throws {UsageError} if it is an unusable URL
 */
export function parsePlaceUrl(text: string): SelectionUrl | undefined {
  if (/^(?:[\w.-]+|\[[\da-f:]+\]):\d+(?:\/|$)/i.test(text)) {
    throw new UsageError(`${text} looks like a server: write ${shellWord(`http://${text}`)}`);
  }
  if (!text.includes("://")) return undefined;
  try {
    const { protocol, origin, pathname, username, password, search, hash } = new URL(text);
    const flat = FLAT.exec(pathname);
    const path = decodeURIComponent(
      pathname.slice(flat === null ? 0 : flat.index + flat[0].length),
    );
    if (/^https?:$/.test(protocol) && username + password + search + hash === "") {
      const server = origin + pathname.slice(0, flat?.index ?? 0);
      return { server, isFlat: flat !== null, path: path || "/" };
    }
  } catch {
    // Fall through to the error below, which says what a valid URL looks like.
  }
  throw new UsageError(
    "expected a URL such as http://10.0.0.1:4437/users, without a password or a query",
  );
}

/** The streams that a URL refers to. @throws {UsageError} */
export function selectionIn({ isFlat, path }: SelectionUrl): StreamSelection {
  return new StreamSelection(isFlat && /^\/[^/]+$/.test(path) ? `/${DEFAULT_BUCKET}${path}` : path);
}
