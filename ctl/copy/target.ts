import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { pathsOf } from "../../client/encoding/path.ts";
import {
  CONTENT_TYPE,
  COPY_BASE,
  COPY_PREVIOUS,
  COPY_PROGRESS,
  COPY_START,
  COPY_WAKE,
  type FoldJson,
  IF_MATCH,
  isRegularBucketId,
  type PathDescription,
  STREAM_CLOSED,
  STREAM_EXPIRES_AT,
  STREAM_INCARNATION,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_NEXT_OFFSET,
  STREAM_SEQ,
  STREAM_TTL,
  type StreamDescription,
} from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { CliError } from "../errors.ts";
import { bodyOf, isJsonType, type Piece } from "./pieces.ts";
import { formatProgress, type Progress } from "./progress.ts";
import { type Call, type Remote, unless } from "./remote.ts";
import {
  Changed,
  Hopeless,
  type SourceBucket,
  type SourceStream,
  type WaitingMessage,
} from "./source.ts";
import { describePath, ursulaBucket, ursulaStream } from "./ursula_reader.ts";

/** Modules that are kept in memory. */
const MODULES_MAX = 64;

/** The cluster that streams are copied into. */
export class Target {
  readonly remote: Remote;
  /** By their digests in the source. Many streams have the same one. */
  readonly #modules = new Map<string, Uint8Array>();
  #isChecked = false;

  constructor(remote: Remote) {
    this.remote = remote;
  }

  async describe(name: string): Promise<PathDescription> {
    const found = await describePath(this.remote, name).catch(unless(200, 404, 405));
    if (found !== undefined) return found;
    throw new Hopeless(
      `${this.remote.url} is no Ursula, or runs an older release that can't do this`,
    );
  }

  /**
   * Gives a new bucket the settings of the source's.
   *
   * @param isWhole whether the whole bucket is copied, so that it also gets them if it is only empty
   */
  async prepareBucket(id: string, source: SourceBucket, isWhole: boolean): Promise<void> {
    if (!isRegularBucketId(id)) return;
    const found = await ursulaBucket(this.remote, id);
    if (found !== undefined && (found.streams > 0 || !isWhole)) return;
    const headers = {
      [STREAM_MAX_AGE]: found?.max_age ?? source.max_age,
      [STREAM_MAX_BYTES]: found?.max_bytes ?? source.max_bytes,
    };
    await this.remote.send(`/${id}`, { method: "PUT", headers });
    if (source.fold === undefined || found?.fold !== undefined) return;
    const module = source.fold.module === undefined ? undefined : await source.module();
    await this.remote.send(...foldRequest(`/${id}/streams/fold`, source.fold, module));
  }

  /** The module of a fold in the source. */
  async moduleOf(digest: string, source: Pick<SourceStream, "module">): Promise<Uint8Array> {
    const bytes = this.#modules.get(digest) ?? await source.module();
    if (this.#modules.size >= MODULES_MAX) this.#modules.clear();
    this.#modules.set(digest, bytes);
    return bytes;
  }

  /** Creates an empty stream. */
  async create(name: string, source: SourceStream["description"]): Promise<void> {
    if (!this.#isChecked) await this.#check(name);
    const headers = {
      [CONTENT_TYPE]: source.content_type,
      [STREAM_TTL]: source.ttl,
      [STREAM_EXPIRES_AT]: source.expires_at,
    };
    await this.remote.send(pathsOf(name).flat, { method: "PUT", headers }).catch((error) => {
      if (!(error instanceof CallError) || error.code !== "stream_exists") throw error;
      throw new Changed("its path is taken, for example by a deleted stream that still has forks");
    });
  }

  /** @param isReplaced whether another stream is to take its place */
  async delete(name: string, stream: StreamDescription, isReplaced: boolean): Promise<void> {
    if (isReplaced && stream.has_forks) {
      throw new CliError(
        "it can't be replaced while it has forks; delete them, or use another name",
      );
    }
    if (isReplaced) await this.#check(name);
    const headers = { [STREAM_INCARNATION]: stream.incarnation };
    await this.remote.send(pathsOf(name).flat, { method: "DELETE", headers })
      .catch(unless(404, 410, 412));
  }

  /** Throws if the cluster would refuse the messages. No stream has this incarnation. */
  async #check(name: string): Promise<void> {
    const headers = { [STREAM_INCARNATION]: "none", [COPY_PROGRESS]: "none" };
    await this.remote.send(`${pathsOf(name).bucketed}/copy`, { method: "POST", headers })
      .catch(unless(404, 410, 412));
    this.#isChecked = true;
  }
}

/** Changes one stream of the target. Each method throws {@linkcode Changed} if somebody else has. */
export class TargetStream {
  readonly #target: Target;
  readonly #name: string;
  /** From before the first change. */
  readonly description: StreamDescription;
  #progress: string | undefined;
  #seq: string | undefined;
  #tailOffset: string;
  /** The digest that the module of the source's fold has here. */
  #module: string | undefined;

  constructor(target: Target, name: string, description: StreamDescription) {
    this.#target = target;
    this.#name = name;
    this.description = description;
    this.#progress = description.progress;
    this.#seq = description.seq;
    this.#tailOffset = description.tail_offset;
  }

  /** Gives it the limits and the fold of the source, unless it has them from its bucket. */
  async adoptSettings(source: SourceStream): Promise<void> {
    const { max_age, max_bytes, fold } = source.description, own = this.description;
    if (max_age !== own.max_age || max_bytes !== own.max_bytes) {
      const headers = {
        [STREAM_MAX_AGE]: max_age ?? "none",
        [STREAM_MAX_BYTES]: max_bytes ?? "none",
      };
      await this.#send("", { method: "PATCH", headers });
    }
    const module = fold?.module === undefined
      ? undefined
      : await this.#target.moduleOf(fold.module, source);
    // A server stores a module without names, but knows it by the digest of what was uploaded.
    const digest = module && createHash("sha256").update(module).digest("hex");
    const isSame = isSameFold(own.fold, fold) ||
      isSameFold(own.fold, fold && { ...fold, module: digest });
    this.#module = isSame ? own.fold?.module : digest;
    if (isSame) return;
    if (own.has_own_fold) await this.#send("/fold", { method: "DELETE" });
    if (fold !== undefined) await this.#send(...foldRequest("/fold", fold, module));
  }

  /** Lets an empty stream begin where the source does, with its snapshot or the state of its fold. */
  async begin(source: SourceStream, progress: Progress): Promise<void> {
    const { first_position, base, fold } = source.description;
    const folded = base?.fold === fold?.module ? this.#module : base?.fold;
    const headers = {
      [COPY_START]: first_position,
      [COPY_PROGRESS]: formatProgress(progress),
      [COPY_BASE]: base &&
        (base.fold === undefined ? "snapshot" : `state ${base.position} ${folded}`),
      [CONTENT_TYPE]: base?.content_type,
    };
    const body = base && await source.base();
    this.#advance(await this.#send("/copy", { method: "PUT", headers, body }), progress);
  }

  /** Publishes the snapshot of the source, after the messages before it were copied. */
  async publish(source: SourceStream): Promise<void> {
    const { base } = source.description;
    const headers = {
      [COPY_START]: base?.position,
      [COPY_BASE]: "snapshot",
      [CONTENT_TYPE]: base?.content_type,
    };
    await this.#send("/copy", { method: "PUT", headers, body: await source.base() });
  }

  /** Appends messages, if any, together with the progress. Closes the stream if that says so. */
  async append(
    piece: Piece,
    progress: Progress,
    seq: string | undefined,
    wakes: boolean,
  ): Promise<void> {
    const { content_type } = this.description;
    const isLater = seq !== undefined && (this.#seq === undefined || seq > this.#seq);
    const headers = {
      [CONTENT_TYPE]: content_type,
      [IF_MATCH]: `"${this.#tailOffset}"`,
      [COPY_PREVIOUS]: this.#progress,
      [COPY_PROGRESS]: formatProgress(progress),
      [COPY_WAKE]: wakes ? "true" : undefined,
      [STREAM_CLOSED]: progress.closed ? "true" : undefined,
      [STREAM_SEQ]: isLater ? seq : undefined,
    };
    const body = bodyOf(piece, isJsonType(content_type));
    this.#advance(await this.#send("/copy", { method: "POST", headers, body }), progress);
    if (isLater) this.#seq = seq;
  }

  /** Makes its held messages for later those of the source. Others belong to the target's own users. */
  async adoptWaiting(messages: readonly WaitingMessage[]): Promise<void> {
    const present = await ursulaStream(this.#target.remote, this.#name, this.description).waiting();
    // A key makes the request safe to repeat.
    const missing = new Map(
      messages.map((message) => [message.key ?? `copy-${message.id}`, message]),
    );
    for (const { id, key = "", deliverAt, isHeld, body } of present) {
      const wanted = missing.get(key);
      const isSame = wanted?.deliverAt === deliverAt && Buffer.compare(wanted.body, body) === 0;
      if (isSame || !isHeld) missing.delete(key);
      else if (wanted === undefined) await this.#send(`/later?id=${id}`, { method: "DELETE" });
    }
    // One after another, which keeps the order of those with the same time.
    for (const [key, { deliverAt, body }] of missing) {
      const headers = {
        [CONTENT_TYPE]: this.description.content_type,
        "stream-deliver-at": deliverAt,
        "stream-message-key": key,
        "stream-held": "true",
      };
      await this.#send("/later", { method: "POST", headers, body });
    }
  }

  #advance(headers: Headers, progress: Progress): void {
    this.#progress = formatProgress(progress);
    this.#tailOffset = headers.get(STREAM_NEXT_OFFSET) ?? "";
  }

  async #send(below: string, call: Call): Promise<Headers> {
    const { flat, bucketed } = pathsOf(this.#name);
    const headers = { ...call.headers, [STREAM_INCARNATION]: this.description.incarnation };
    try {
      return (await this.#target.remote.send(below ? bucketed + below : flat, { ...call, headers }))
        .headers;
    } catch (error) {
      const isChange = error instanceof CallError && error.code !== "upgrade_unfinished" &&
        [404, 409, 410, 412].includes(error.status);
      throw isChange ? new Changed(error.message) : error;
    }
  }
}

function isSameFold(one: FoldJson | undefined, other: FoldJson | undefined): boolean {
  return (["builtin", "compact", "module", "snapshot_every", "trim"] as const)
    .every((name) => one?.[name] === other?.[name]);
}

function foldRequest(
  path: string,
  { builtin, compact, snapshot_every, trim }: FoldJson,
  module: Uint8Array | undefined,
): [string, Call] {
  const headers = { [CONTENT_TYPE]: module ? "application/wasm" : "application/json" };
  const body = module ?? JSON.stringify({ builtin, compact });
  return [`${path}?snapshot_every=${snapshot_every}&trim=${trim}`, {
    method: "PUT",
    headers,
    body,
  }];
}
