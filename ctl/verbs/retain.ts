import { bucketPath } from "../../client/encoding/path.ts";
import {
  type ListedStream,
  type Retention,
  type StreamInfo,
  type Ursula,
  UrsulaError,
} from "../../client/mod.ts";
import { bucketOf, type CapturedStream, formatSize } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import type { Context } from "../context.ts";
import { Remote, unless } from "../copy/remote.ts";
import type { SourceBucket } from "../copy/source/source.ts";
import { capturePath } from "../copy/source/ursula_reader.ts";
import { CliError, UsageError } from "../errors.ts";
import {
  type Amount,
  BARE_AGE_MS_MIN,
  type Limit,
  orInherit,
  parseAge,
  parseBytes,
} from "../options.ts";
import { plural } from "../output.ts";
import {
  bucketPolicy,
  type LimitChanges,
  type Policy,
  policyText,
  streamPolicy,
} from "../retention_policy.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";

/**
 * Messages that would expire within this time count as deleted. This catches a typical number of
 * days that is misread as seconds.
 */
const IMMINENT_MS = 15 * 60_000;
/** What people don't expect of a maximum age. */
const AGE_NOTES = [
  "after all messages have aged out, a stream stays, with a snapshot at its end and its fold's state",
  "a TTL deletes the whole stream, but reads restart it",
];

/** Options of {@linkcode retain}. */
export interface RetainOptions {
  readonly maxAge?: Limit;
  readonly maxBytes?: Limit;
  readonly defaultTtl?: Amount;
  readonly folderQuota?: Amount;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/** The requested changes, in seconds and bytes. */
interface Changes extends LimitChanges {
  readonly default_ttl: number | undefined;
  readonly folder_quota: number | undefined;
}

/** A change to make at one place. */
interface Job {
  readonly ursula: Ursula;
  readonly remote: Remote;
  /** The place, without slashes around it. */
  readonly key: string;
  readonly changes: Changes;
  readonly dryRun: boolean;
}

/** What applies after a change. */
interface Outcome {
  readonly policy?: Policy;
  readonly lines: readonly string[];
}

type BucketSettings = Pick<SourceBucket, "max_age" | "max_bytes" | "folder_quota">;

export const RETAIN_VERB: Verb = {
  synopsis: "retain <place>",
  description: "set the retention policy of a stream or a bucket, a default TTL, or quotas",
  options: [
    flag(
      "--max-age <s>",
      "retention by age: delete messages after this time, such as 7d; 0 keeps them at any age, " +
        "and inherit makes a stream follow its bucket. A stream, a snapshot at its end and its " +
        "fold's state stay after all messages have aged out. A TTL deletes them, but reads " +
        "restart it",
    )
      .argParser(orInherit(parseAge)),
    flag(
      "--max-bytes <n>",
      "retention by size: keep this much of each stream, such as 10MB; 0 keeps any size, " +
        "and inherit makes a stream follow its bucket",
    )
      .argParser(orInherit(parseBytes)),
    flag(
      "--default-ttl <s>",
      "for a bucket: delete new streams after this idle time; 0 removes it",
    )
      .argParser(parseAge),
    flag(
      "--folder-quota <n>",
      "for a bucket, or a folder such as /users/kim/: the storage quota per folder; " +
        "0 removes it, so that a folder has its bucket's",
    )
      .argParser(parseBytes),
    flag("--yes", "accept a number without a unit, even if it deletes messages"),
    DRY_RUN,
  ],
  run: retain,
};

/** Changes how much is kept of a stream, or of all streams in a bucket, and shows the result. */
async function retain(
  context: Context,
  place: string,
  options: RetainOptions,
): Promise<void> {
  const { screen } = context;
  const { dryRun = false, yes = false } = options;
  const key = place.replace(/^\//, "").replace(/\/$/, "");
  const changes = changesOf(options);
  const change = changerOf(key, changes);
  const ursula = await context.streams();
  const warning = !dryRun && !yes && await missingUnitWarning(ursula, key, options, screen.canAsk);
  if (warning && !screen.canAsk) {
    throw new CliError(`${warning} Nothing was changed; add a unit, such as 7d or 10MB, or --yes`);
  }
  if (warning && !await screen.confirm(`${warning} Continue?`)) {
    throw new CliError("nothing was changed; add a unit, such as 7d or 10MB");
  }
  const urls = (await context.addresses()).map(({ httpUrl }) => httpUrl);
  const remote = new Remote(urls, context.token);
  const { policy, lines } = await change({ ursula, remote, key, changes, dryRun });
  await screen.result({ place: `/${key}`, ...changes, policy, dry_run: dryRun });
  const hasAge = typeof changes.max_age === "number" && changes.max_age > 0;
  for (const line of [...lines, ...hasAge ? AGE_NOTES : []]) await screen.line(line);
}

function changesOf({ maxAge, maxBytes, defaultTtl, folderQuota }: RetainOptions): Changes {
  const secondsOf = (age?: Amount) => age && Math.ceil(age.value / 1_000);
  return {
    max_age: maxAge === "inherit" ? maxAge : secondsOf(maxAge),
    max_bytes: maxBytes === "inherit" ? maxBytes : maxBytes?.value,
    default_ttl: secondsOf(defaultTtl),
    folder_quota: folderQuota?.value,
  };
}

/** Selects the function for a bucket, a folder or a stream. Rejects changes that don't fit it. */
function changerOf(key: string, changes: Changes): (job: Job) => Promise<Outcome> {
  if (Object.values(changes).every((change) => change === undefined)) {
    throw new UsageError(
      "--max-age or --max-bytes is required, or --default-ttl or --folder-quota",
    );
  }
  const depth = key.split("/").length;
  if (depth === 1) return changeBucket;
  if (changes.default_ttl !== undefined) throw new UsageError("--default-ttl: only for a bucket");
  if (changes.folder_quota === undefined) return changeStream;
  if (depth === 2 && (changes.max_age ?? changes.max_bytes) === undefined) return changeFolder;
  throw new UsageError(
    "--folder-quota: only for a bucket, or alone for a folder such as /users/kim/",
  );
}

async function changeStream({ ursula, remote, key, changes, dryRun }: Job): Promise<Outcome> {
  const stream = ursula.stream(key);
  if (!dryRun) await stream.retain(retentionOf(changes));
  const info = await stream.info().catch((error) => {
    // A token may be allowed to change a stream that it can't read.
    if (dryRun || !(error instanceof UrsulaError) || error.status !== 403) throw error;
    return undefined;
  });
  if (dryRun && info === undefined) throw new CliError(`there is no stream /${key}`);
  const captured = (await ifReadable(remote, () => capturePath(remote, key, {}, false)))?.stream;
  const limits = info && { max_age: info.maxAgeSeconds, max_bytes: info.maxBytes };
  const policy = streamPolicy(changes, {
    stream: limits,
    isOwn: captured
      ? { max_age: captured.has_own_max_age, max_bytes: captured.has_own_max_bytes }
      : undefined,
    bucket: await bucketSettings(remote, bucketOf(key)),
    inherited: dryRun ? undefined : limits,
  });
  const kept = policyText(policy, changes, bucketOf(key));
  const first = `/${key} ${dryRun ? "would keep" : "keeps"} its newest messages ${kept}`;
  return { policy, lines: [first, ...otherDeletions(info, captured ?? undefined)] };
}

/** Describes what deletes a stream's messages regardless of its retention policy. */
function otherDeletions(info?: StreamInfo, captured?: CapturedStream): string[] {
  const lines: string[] = [];
  if (info?.ttlSeconds !== undefined) {
    const origin = captured?.has_default_ttl ? "the default TTL of its bucket" : "its TTL";
    lines.push(`the whole stream is still deleted after ${info.ttlSeconds} idle s (${origin})`);
  }
  if (info?.expiresAt !== undefined) {
    lines.push(`the whole stream is still deleted at ${info.expiresAt.toISOString()} (its expiry)`);
  }
  if (captured?.fold?.trim) {
    const fold = captured.has_own_fold ? "its fold" : "the fold of its bucket";
    lines.push(`${fold} still deletes the messages that it has folded`);
  }
  return lines;
}

async function changeFolder({ ursula, remote, key, changes, dryRun }: Job): Promise<Outcome> {
  const [name = "", folder = ""] = key.split("/");
  const { folder_quota: quota = 0 } = changes;
  const bucket = ursula.bucket(name);
  // Fail if the bucket is missing.
  await bucket.streams().next();
  if (!dryRun) await bucket.setQuota(folder, quota);
  const start = `/${key}/ ${dryRun ? "would have" : "has"}`;
  if (quota > 0) return { lines: [`${start} ${quotaText(quota)}`] };
  const settings = await bucketSettings(remote, name);
  const inherited = settings?.folder_quota ? formatSize(settings.folder_quota) : "none";
  return { lines: [`${start} the quota of its bucket${settings ? `: ${inherited}` : ""}`] };
}

async function changeBucket({ ursula, remote, key, changes, dryRun }: Job): Promise<Outcome> {
  const { default_ttl: ttl, folder_quota: quota } = changes;
  const bucket = ursula.bucket(key);
  const lines: string[] = [];
  // Fail if the bucket is missing. `create()` would create it, which only makes sense for
  // settings that must precede its streams.
  if (!(ttl || quota)) await bucket.streams().next();
  const settings = { ...retentionOf(changes), defaultTtlSeconds: ttl, folderQuota: quota };
  if (!dryRun && await bucket.create(settings)) lines.push(`/${key} didn't exist, and was created`);
  const has = dryRun ? "would have" : "has";
  if (ttl !== undefined) {
    const lifetime = ttl ? `a TTL of ${ttl} s` : "no TTL";
    lines.push(`each new stream of /${key} ${has} ${lifetime} by default`);
    lines.push("existing streams keep the TTL that they have");
  }
  if (quota !== undefined) {
    lines.push(`each folder of /${key} ${has} ${quotaText(quota)} by default`);
  }
  const policy = bucketPolicy(changes, await bucketSettings(remote, key));
  const kept = policyText(policy, changes);
  if (kept !== "") {
    lines.push(`/${key} ${dryRun ? "would keep" : "keeps"} its newest messages ${kept}`);
  }
  if ([changes.max_age, changes.max_bytes].some((limit) => limit === 0 || limit === "inherit")) {
    lines.push("streams with a limit of their own still lose messages to that");
  }
  return { policy, lines };
}

function retentionOf({ max_age, max_bytes }: LimitChanges): Retention {
  return {
    maxAgeSeconds: max_age === 0 ? "unlimited" : max_age,
    maxBytes: max_bytes === 0 ? "unlimited" : max_bytes,
  };
}

function quotaText(bytes: number): string {
  return bytes > 0 ? `a quota of ${formatSize(bytes)}` : "no quota";
}

/** Returns a bucket's settings; none if it doesn't exist, and undefined if they can't be read. */
function bucketSettings(remote: Remote, name: string): Promise<BucketSettings | undefined> {
  const read = () => remote.json<BucketSettings>(bucketPath(name)).catch(unless(404));
  return ifReadable(remote, async () => await read() ?? {});
}

/**
 * Returns undefined if the request fails, as it does for a limited token. That
 * must not fail a change that has been made, so the output says what is unknown.
 */
function ifReadable<T>(remote: Remote, read: () => Promise<T>): Promise<T | undefined> {
  return remote.atAnyNode(read).catch((error) => {
    if (error instanceof CallError) return undefined;
    throw error;
  });
}

/**
 * Returns a warning if a limit or TTL was given without a unit, and could delete stored messages.
 */
async function missingUnitWarning(
  ursula: Ursula,
  key: string,
  { maxAge, maxBytes, defaultTtl }: RetainOptions,
  canAsk: boolean,
): Promise<string | undefined> {
  if (defaultTtl?.hasUnit === false && defaultTtl.value > 0) {
    return `Without a unit, --default-ttl means ${plural(defaultTtl.value / 1_000, "second")}.`;
  }
  const ms = valueWithoutUnit(maxAge);
  const bytes = valueWithoutUnit(maxBytes);
  const meanings = [
    ...ms > 0 ? [`--max-age means ${plural(ms / 1_000, "second")}`] : [],
    ...bytes > 0 ? [`--max-bytes means ${plural(bytes, "byte")}`] : [],
  ];
  // A listing doesn't have the time of the oldest message, so the stream's age stands in for it.
  const isAtRisk = (stream: ListedStream): boolean =>
    (ms > 0 && stream.bytes > 0 && stream.createdAt.getTime() + ms < Date.now() + IMMINENT_MS) ||
    (bytes > 0 && stream.bytes > bytes);
  const isSuspect = !canAsk && ms > 0 && ms < BARE_AGE_MS_MIN;
  if (meanings.length === 0 || !(isSuspect || await mayHave(ursula, key, isAtRisk))) {
    return undefined;
  }
  return `Without a unit, ${meanings.join(" and ")}. This can delete stored messages of /${key}.`;
}

/** Whether the stream, or any stream of the bucket, passes `test`. True if listing is denied. */
async function mayHave(
  ursula: Ursula,
  key: string,
  test: (stream: ListedStream) => boolean,
): Promise<boolean> {
  const [bucket = "", ...path] = key.split("/");
  try {
    for await (const stream of ursula.bucket(bucket).streams({ prefix: path.join("/") })) {
      // A single stream sorts before all other names that begin with its name, so only the first
      // entry can be that stream.
      if (path.length > 0) return stream.name === key && test(stream);
      if (test(stream)) return true;
    }
    return false;
  } catch (error) {
    if (error instanceof UrsulaError && error.status === 403) return true;
    // The command may be about to create the bucket.
    if (error instanceof UrsulaError && error.status === 404) return false;
    throw error;
  }
}

function valueWithoutUnit(limit: Limit | undefined): number {
  return typeof limit === "object" && !limit.hasUnit ? limit.value : 0;
}
