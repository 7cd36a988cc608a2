import { createHash } from "node:crypto";
import { pathBelow, pathsOf } from "../../../client/encoding/path.ts";
import {
  bucketOf,
  type CapturedPath,
  type CapturedStream,
  type CopiedMessage,
  type CopiedSettings,
  type FoldJson,
  isRegularBucketId,
  STREAM_CLOSED,
  STREAM_DEFAULT_TTL,
  STREAM_FOLD_ERROR,
  STREAM_FOLDER_QUOTA,
  STREAM_INCARNATION,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_NEXT_OFFSET,
  streamIdOf,
  type WorkState,
} from "../../../protocol/mod.ts";
import { changeFold, isSameFold } from "./folds.ts";
import { offsetAt, type Original } from "./plan.ts";
import { noteOf, progressOf } from "./progress.ts";
import { type Remote, unless } from "../remote.ts";
import type { Limits } from "./retention.ts";
import { FatalCopyError, type SourceBucket, type SourceStream } from "../source/source.ts";
import { capturePath, scheduledOf, ursulaBucket, ursulaStream } from "../source/ursula_reader.ts";

/** The capacity of the cache of fold modules. */
const MODULES_MAX = 64;
/** For how many streams a command remembers how far their folds have run. */
const FOLDED_MAX = 100_000;

/** The fold that a stream or bucket should have in the target, to match the source. */
export interface WantedFold {
  readonly module: Uint8Array | undefined;
  /** The digest that the fold's WebAssembly module will have in the target. */
  readonly digest: string | undefined;
  is(other: FoldJson | undefined): boolean;
}

type BucketLimit = "max_age" | "max_bytes" | "default_ttl" | "folder_quota";

/** A kind of setting of a bucket, as messages name it. */
export type BucketSetting = "retention" | "default TTL" | "quotas" | "fold";

/** The cluster that streams are copied into. */
export class Target {
  readonly remote: Remote;
  /** Cached fold modules, by their digest in the source. Many streams share a module. */
  readonly #modules = new Map<string, Uint8Array>();
  readonly #buckets = new Map<string, CopiedSettings>();
  /** The digests of the code of the target's modules, by the digests of their uploads. */
  readonly #codeDigests = new Map<string, string>();
  /** The buckets whose fold this command has changed. */
  readonly #refolded = new Set<string>();
  /** How far the folds of streams are known to get, by name, incarnation and fold version. */
  readonly #folded = new Map<string, string>();

  constructor(remote: Remote) {
    this.remote = remote;
  }

  /**
   * Awaits a request that any Ursula supports.
   *
   * @throws {FatalCopyError} if unsupported
   */
  async supported<T>(request: Promise<T>): Promise<T> {
    const found = await request.catch(unless(200, 404, 405));
    if (found !== undefined) return found;
    throw new FatalCopyError(
      `${this.remote.url} is not an Ursula`,
    );
  }

  describe(name: string, isDraft: boolean = false): Promise<CapturedPath> {
    return this.supported(capturePath(this.remote, name, {}, isDraft));
  }

  async inputsOf(name: string): Promise<WorkState["inputs"]> {
    return (await capturePath(this.remote, name, { since: "0" })).stream?.work?.inputs ?? [];
  }

  scheduledOf(name: string, stream: CapturedStream, isDraft: boolean): Promise<CopiedMessage[]> {
    return scheduledOf(this.remote, name, stream, isDraft);
  }

  /** Returns the settings of a stream's bucket; empty if it is missing or access is denied. */
  async bucketOf(name: string): Promise<CopiedSettings> {
    const id = bucketOf(name);
    const found = this.#buckets.get(id) ?? await ursulaBucket(this.remote, id).catch(unless(403)) ??
      {};
    this.#buckets.set(id, found);
    return found;
  }

  /** Evicts a bucket's cached settings. Call this when they may have changed. */
  forgetBucket(id: string): void {
    this.#buckets.delete(id);
  }

  /** Evicts the cached settings of all buckets. */
  forgetBuckets(): void {
    this.#buckets.clear();
  }

  /**
   * Gives a bucket the settings of the source's bucket.
   *
   * @param when `new`: only if the bucket is missing. `empty`: also fill in the unset settings of
   *   an empty bucket. `always`: overwrite all settings.
   * @returns the bucket's new retention, if that changes
   */
  async prepareBucket(
    id: string,
    source: SourceBucket,
    when: "new" | "empty" | "always",
    isDry: boolean = false,
  ): Promise<Limits | undefined> {
    if (!isRegularBucketId(id)) return;
    const found = await ursulaBucket(this.remote, id), isMirror = when === "always";
    if (found !== undefined && !isMirror && (found.streams > 0 || when === "new")) return;
    const valueOf = (name: BucketLimit) => isMirror ? source[name] : found?.[name] ?? source[name];
    const limitOf = (name: BucketLimit, unset: string) =>
      valueOf(name) ?? (isMirror ? unset : undefined);
    const limits = { max_age: valueOf("max_age"), max_bytes: valueOf("max_bytes") };
    const isSame = limits.max_age === found?.max_age && limits.max_bytes === found?.max_bytes;
    const changed = isSame ? undefined : limits;
    if (isDry) {
      // The rest of a dry run has to assume the settings that the bucket would have.
      if (isMirror) this.#buckets.set(id, source);
      return changed;
    }
    const headers = {
      [STREAM_MAX_AGE]: limitOf("max_age", "inherit"),
      [STREAM_MAX_BYTES]: limitOf("max_bytes", "inherit"),
      [STREAM_DEFAULT_TTL]: limitOf("default_ttl", "none"),
      [STREAM_FOLDER_QUOTA]: limitOf("folder_quota", "none"),
    };
    await this.remote.send(`/${id}`, { method: "PUT", headers });
    if (isMirror && found) await this.#identify(found.fold, source.fold, found);
    const wanted = await this.foldOf(source.fold, source), path = `/${id}/streams/fold`;
    if (!wanted.is(found?.fold) && (isMirror || found?.fold === undefined)) {
      await changeFold((...call) => this.remote.send(...call), path, source.fold, wanted.module);
      this.#refolded.add(id);
    }
    this.forgetBucket(id);
    await this.copyQuotas(id, source, isMirror);
    return changed;
  }

  /**
   * Returns the settings in which an existing bucket differs from the source's.
   *
   * @param mirrors whether limits and quotas count that only the target has
   */
  async differences(id: string, source: SourceBucket, mirrors: boolean): Promise<BucketSetting[]> {
    const found = isRegularBucketId(id) ? await ursulaBucket(this.remote, id) : undefined;
    if (found === undefined) return [];
    const differs = (name: BucketLimit): boolean =>
      source[name] !== found[name] && (mirrors || source[name] !== undefined);
    const quotas = await this.#quotaChanges(id, source, mirrors);
    const hasOtherFold = await this.#hasOtherFold(found, source).catch(unless(403));
    return [
      ...differs("max_age") || differs("max_bytes") ? ["retention" as const] : [],
      ...differs("default_ttl") ? ["default TTL" as const] : [],
      ...differs("folder_quota") || quotas.length > 0 ? ["quotas" as const] : [],
      ...hasOtherFold ? ["fold" as const] : [],
    ];
  }

  /** Whether the target's bucket has another fold than the source's, or only one of them has any. */
  async #hasOtherFold(found: SourceBucket, source: SourceBucket): Promise<boolean> {
    if (isSameFold(found.fold, source.fold)) return false;
    if (!found.fold?.module || !source.fold?.module) return true;
    await this.#identify(found.fold, source.fold, found);
    return !(await this.foldOf(source.fold, source)).is(found.fold);
  }

  /**
   * Copies the storage quotas of a bucket's folders from the source. With `mirrors`, quotas that
   * the target already has are changed or removed to match; otherwise they stay.
   */
  async copyQuotas(id: string, source: SourceBucket, mirrors: boolean): Promise<void> {
    for (const [name, bytes] of await this.#quotaChanges(id, source, mirrors)) {
      await this.remote.send(`/${id}?folder=${encodeURIComponent(name)}`, {
        method: "PUT",
        headers: { [STREAM_FOLDER_QUOTA]: bytes ?? "none" },
      });
    }
  }

  /** Returns the folders that `copyQuotas()` changes, each with its new quota. */
  async #quotaChanges(
    id: string,
    source: SourceBucket,
    mirrors: boolean,
  ): Promise<(readonly [string, number | undefined])[]> {
    const byName = async (bucket: SourceBucket | undefined): Promise<Map<string, number>> =>
      new Map((await bucket?.quotas())?.map(({ folder, bytes }) => [streamIdOf(folder), bytes]));
    const wanted = await byName(source);
    if (wanted.size === 0 && !(mirrors && source.folder_quota)) return [];
    const present = await byName(await ursulaBucket(this.remote, id));
    return [...new Set([...wanted.keys(), ...present.keys()])]
      .filter((name) => mirrors ? present.get(name) !== wanted.get(name) : !present.has(name))
      .map((name) => [name, wanted.get(name)]);
  }

  async foldOf(
    fold: FoldJson | undefined,
    source: Pick<SourceStream, "module">,
  ): Promise<WantedFold> {
    const module = fold?.module
      ? this.#modules.get(fold.module) ?? await source.module()
      : undefined;
    if (this.#modules.size >= MODULES_MAX) this.#modules.clear();
    if (fold?.module && module) this.#modules.set(fold.module, module);
    // The source returns the module with its names stripped, and a server identifies a module by
    // the digest of the uploaded bytes. So the digest can differ in the target: accept both.
    const digest = module && digestOfCode(module);
    const uploaded = fold && { ...fold, module: digest };
    const identified = (other: FoldJson | undefined) =>
      other && { ...other, module: this.#codeDigests.get(other.module ?? "") ?? other.module };
    return {
      module,
      digest,
      is: (other) => isSameFold(other, fold) || isSameFold(identified(other), uploaded),
    };
  }

  /**
   * Finds out which code a module of the target has, if the source has a module with another digest.
   * In a failback, the target has the original upload, and the source a copy of its code.
   */
  async #identify(
    present: FoldJson | undefined,
    wanted: FoldJson | undefined,
    owner: Pick<SourceStream, "module">,
  ): Promise<void> {
    const digest = present?.module;
    if (!digest || !wanted?.module || digest === wanted.module) return;
    if (!this.#codeDigests.has(digest)) {
      this.#codeDigests.set(digest, digestOfCode(await owner.module()));
    }
  }

  /**
   * Whether a draft (a hidden, unfinished copy) will have the same fold as its source once it
   * becomes visible, either as its own or from its bucket.
   */
  async hasFoldFor(name: string, draft: CapturedStream, source: SourceStream): Promise<boolean> {
    const wanted = await this.foldOf(source.description.fold, source);
    return wanted.is(draft.fold) || !draft.fold && wanted.is((await this.bucketOf(name)).fold);
  }

  /** Whether the source's stream has got another fold since `present` was last copied from it. */
  async hasOutdatedFold(
    name: string,
    present: CapturedStream,
    source: SourceStream & Original,
  ): Promise<boolean> {
    const { fold, fold_version } = source.description;
    if (fold === undefined) return false;
    const wanted = await this.foldOf(fold, source);
    if (!wanted.is(present.fold)) {
      await this.#identify(present.fold, fold, ursulaStream(this.remote, name, present));
    }
    if (!wanted.is(present.fold)) return true;
    if (fold_version === undefined) return false;
    // The settings also match if the bucket's fold was changed first, or was changed and changed back.
    const isOwn = progressOf(present)?.origin === source.origin;
    const copied = isOwn ? noteOf(present).foldVersion : undefined;
    return copied === undefined ? this.#refolded.has(bucketOf(name)) : copied !== fold_version;
  }

  /**
   * Whether a stream's fold fails on a message before `position`. A fold only finds that out when it
   * runs, so this asks for its state, unless it has got that far before.
   */
  async failsBefore(name: string, stream: CapturedStream, position: number): Promise<boolean> {
    const id = `${name} ${stream.incarnation} ${stream.fold_version}`;
    const offset = offsetAt(stream.offsets, position);
    if (position <= stream.first_position || offset <= (this.#folded.get(id) ?? "")) return false;
    const { headers } =
      await this.remote.send(pathBelow(pathsOf(name), "state"), { method: "HEAD" })
        .catch(unless(404)) ?? {};
    const reached = headers?.get(STREAM_NEXT_OFFSET) ?? "";
    if (this.#folded.size >= FOLDED_MAX) this.#folded.clear();
    this.#folded.set(id, reached);
    return !!headers?.has(STREAM_FOLD_ERROR) && reached < offset;
  }

  /** Closes a stream, unless somebody has appended to it since it was described. */
  async close(name: string, { incarnation, tail_offset }: CapturedStream): Promise<void> {
    const headers = {
      [STREAM_CLOSED]: "true",
      [STREAM_INCARNATION]: incarnation,
      "if-match": tail_offset,
    };
    await this.remote.send(pathsOf(name).flat, { method: "POST", headers });
  }

  async delete(name: string, { incarnation }: CapturedStream): Promise<void> {
    await this.#delete(pathsOf(name).flat, incarnation);
  }

  async discardDraft(name: string, incarnation?: string): Promise<void> {
    await this.#delete(pathBelow(pathsOf(name), "copy-draft"), incarnation);
  }

  async #delete(path: string, incarnation: string | undefined): Promise<void> {
    const headers = { [STREAM_INCARNATION]: incarnation };
    await this.remote.send(path, { method: "DELETE", headers }).catch(unless(404, 410, 412));
  }
}

function digestOfCode(module: Uint8Array): string {
  return createHash("sha256").update(module).digest("hex");
}
