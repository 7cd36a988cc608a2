import { open } from "node:fs/promises";
import type { Clock, LogLine } from "../io/mod.ts";
import { retryOnShortage } from "../io/shortage.ts";
import type { LogFields } from "../node/log.ts";
import { withDeadline } from "../node/routing/retry.ts";
import type { Reply } from "./reply.ts";
import type { HttpSettings } from "./settings.ts";

/**
 * The longest that a response waits for its audit line to be written, so that a hung disk
 * can't lock out operators.
 */
const WAIT_MS = 1_000;
/**
 * Maximum number of lines that wait to be written to the audit log. Further lines go to the
 * server's normal log instead.
 */
const WAITING_MAX = 1_000;

/**
 * Writes the file of `--audit-log`: a line of JSON for each change by an operator. Lines are synced
 * before the response, so a crash doesn't lose any. If a line can't be written, it goes to the
 * normal log.
 *
 * All shards write to the same file. It is opened for each line, so that it can be rotated.
 */
export class AuditLog {
  readonly #path: string;
  readonly #nodeId: number;
  readonly #clock: Clock;
  readonly #log: LogLine;
  readonly #append: typeof appendTo;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(
    path: string,
    nodeId: number,
    clock: Clock,
    log: LogLine,
    append: typeof appendTo = appendTo,
  ) {
    this.#path = path;
    this.#nodeId = nodeId;
    this.#clock = clock;
    this.#log = log;
    this.#append = append;
  }

  /** Checks before the node starts that the file can be written. @throws Error with the reason */
  async check(): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + WAIT_MS;
    const checked = this.#append(this.#path, "").catch(({ message }) => {
      throw new Error(`cannot write to ${this.#path} (--audit-log): ${message}`);
    });
    await withDeadline(this.#clock, deadlineMs, checked);
  }

  /** Resolves when the line is stored, or after a second. Never rejects. */
  async add(fields: LogFields): Promise<void> {
    const time = new Date(this.#clock.wallMs()).toISOString();
    const line = JSON.stringify({ time, node: this.#nodeId, ...fields });
    const warn = (why: string) =>
      this.#log(`the audit log is missing a line, ${why}: ${line}`, "error");
    if (this.#waiting >= WAITING_MAX) return warn("because the disk is too slow");
    this.#waiting++;
    const stored = this.#last.then(() => this.#append(this.#path, `${line}\n`))
      .then(() => true, (reason) => (warn(reason.message), true))
      .finally(() => this.#waiting--);
    this.#last = stored;
    const deadlineMs = this.#clock.monotonicMs() + WAIT_MS;
    if (await withDeadline(this.#clock, deadlineMs, stored) === undefined) warn("as yet");
  }
}

/** The audit log of a shard, if the node has one. */
export function auditLogOf(
  { auditLog }: Pick<HttpSettings, "auditLog">,
  nodeId: number,
  clock: Clock,
  log: LogLine,
): AuditLog | undefined {
  return auditLog === undefined ? undefined : new AuditLog(auditLog, nodeId, clock, log);
}

/** Returns the fields of an audit line. @param path without the query, which may have a secret */
export function changeOf(
  method: string,
  path: string,
  { status, body }: Pick<Reply, "status" | "body">,
  caller: LogFields,
): LogFields {
  const code = typeof body === "string" && status >= 400
    ? /"code":"(\w+)"/.exec(body)?.[1]
    : undefined;
  return { method, path, status, ...(code === undefined ? {} : { error: code }), ...caller };
}

/** Appends text to a file, and syncs it. @throws if the write or the sync fails */
async function appendTo(path: string, text: string): Promise<void> {
  const file = await retryOnShortage(() => open(path, "a", 0o600));
  try {
    await file.appendFile(text);
    // The path can also be a pipe, which has nothing to sync.
    if ((await file.stat()).isFile()) await file.datasync();
  } finally {
    await file.close();
  }
}
