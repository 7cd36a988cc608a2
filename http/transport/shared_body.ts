import { LruCache } from "../../io/mod.ts";
import type { Encoding } from "./encoders.ts";

/** A `Response` that is cloned for each client that gets the same status and headers. */
interface Template {
  readonly response: Response;
  readonly status: number;
  readonly headers: Record<string, string>;
}

/**
 * A body for many clients, mostly with the same headers. For each new `Response`, Deno copies the
 * bytes, checks the headers and registers an object for garbage collection. Clones share all of
 * this.
 */
export class SharedBody {
  readonly bytes: Uint8Array;
  #asked: boolean;
  #template: Template | undefined;
  #packed: { [E in Encoding]?: Promise<SharedBody> | undefined } | undefined;

  /** @param isForMany whether several clients are certain to request this body */
  constructor(bytes: Uint8Array, isForMany = false) {
    this.bytes = bytes;
    this.#asked = isForMany;
  }

  get length(): number {
    return this.bytes.length;
  }

  /**
   * Records a request for this body, and returns whether it is shared. For a single client, a new
   * `Response` is faster than a clone.
   */
  noteRequest(): boolean {
    const asked = this.#asked;
    this.#asked = true;
    return asked;
  }

  /** Returns the bytes compressed with `pack`. This is done only once for each encoding. */
  packed(
    encoding: Encoding,
    pack: (bytes: Uint8Array) => Promise<Uint8Array>,
  ): Promise<SharedBody> {
    const packed = this.#packed ??= {};
    return packed[encoding] ??= pack(this.bytes).then(
      (bytes) => new SharedBody(bytes),
      (reason) => {
        // Don't cache the failure, so that the next request tries to compress again.
        packed[encoding] = undefined;
        throw reason;
      },
    );
  }

  response(status: number, headers: Record<string, string>): Response {
    let template = this.#template;
    if (template?.status !== status || !areSame(template.headers, headers)) {
      const response = new Response(this.bytes as BodyInit, { status, headers });
      this.#template = template = { response, status, headers };
    }
    // A clone takes a tenth of the time of a new response, and a third of the memory.
    return template.response.clone();
  }
}

function areSame(one: Record<string, string>, other: Record<string, string>): boolean {
  if (one === other) return true;
  let left = 0;
  for (const name in one) {
    if (one[name] !== other[name]) return false;
    left++;
  }
  for (const _ in other) left--;
  return left === 0;
}

/** Smaller bodies aren't cached, because building them is faster than a lookup. */
const KEPT_BYTES_MIN = 16 * 1024;
/** Maximum size of all bodies in the cache. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Caches the bodies of large catch-up reads, because many clients often read the same part of a
 * stream at the same time. Data at an offset of an incarnation never changes, so the name of the
 * range is enough to find it.
 */
export class RecentReads {
  /** Read with `peek()`, so bodies are evicted in the order in which they were added. */
  readonly #bodies = new LruCache<SharedBody>(KEPT_BYTES_MAX);
  /**
   * The cache keys of recent reads, to detect when the same data is read again. Each key counts
   * against the capacity with the size of its response's body.
   */
  readonly #seen = new LruCache<true>(KEPT_BYTES_MAX);

  /**
   * Records a read, and returns whether to cache its body because the range was read recently.
   * Caching bodies that are only read once would just promote them to the old generation.
   */
  isRepeated(name: string, length: number): boolean {
    if (length < KEPT_BYTES_MIN) return false;
    if (this.#bodies.peek(name) !== undefined || this.#seen.get(name)) return true;
    this.#seen.set(name, true, length);
    return false;
  }

  get(name: string): SharedBody | undefined {
    return this.#bodies.peek(name);
  }

  /**
   * Returns the body with this name. If it isn't cached, `make` creates it.
   *
   * @param bytesMin shorter bodies aren't kept
   */
  body(name: string, make: () => Uint8Array, bytesMin = KEPT_BYTES_MIN): Uint8Array | SharedBody {
    const kept = this.#bodies.peek(name);
    if (kept !== undefined) return kept;
    const bytes = make();
    if (bytes.length < bytesMin || bytes.length > KEPT_BYTES_MAX) return bytes;
    const body = new SharedBody(bytes);
    this.#bodies.set(name, body, Math.max(KEPT_BYTES_MIN, body.length));
    return body;
  }
}
