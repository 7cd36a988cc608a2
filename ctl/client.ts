import {
  ADMIN_PATHS,
  type AdminError,
  type BackupDeleted,
  type BackupList,
  type BackupObjects,
  type BusyStreamList,
  type ColdFlushed,
  type DeadLetterList,
  type ErrorCode,
  ERRORS,
  type EventsRetried,
  type FoldList,
  type FormationProblem,
  type GroupMembers,
  type LeaderTransferred,
  type LifeForgotten,
  type LogPurged,
  type Maintenance,
  type NodeList,
  type NodeMetrics,
  type Operation,
  type PlacementReport,
  type RaftSnapshotTaken,
  type SecretCheck,
  type SubscriptionList,
  type TlsCheck,
  type TokenList,
  type UpgradeFinished,
  type WebhookKeyRotated,
  type WebhooksResumed,
} from "../protocol/mod.ts";
import { CliError, messageOf } from "./errors.ts";
import { failureOf, type FetchFailure } from "./fetch_errors.ts";
import type { NodeAddress } from "./manifest.ts";
import { pause } from "./time.ts";

/** Time limit for reading the state of a node. */
const READ_MS_MAX = 5_000;
/** Time limit for a change. The node has shorter ones for a transfer or a catch-up. */
const CHANGE_MS_MAX = 60_000;
/** Time limit for the next bytes of a file. */
const BYTES_MS_MAX = 30_000;
/** Pause before the only retry. */
const REPEAT_MS = 100;

/** Which requests are repeated: none, those without a response, or also those with a 503. */
type Repeats = "nothing" | "lost" | "refused";

/** What an error response contains besides its message. */
export interface Refusal {
  readonly code?: ErrorCode;
  /** With `not_leader`: the leader that the node knows. */
  readonly leaderId?: number;
  /** With `not_ready`: why the cluster has not formed. */
  readonly formation?: FormationProblem | undefined;
  /** With `producer_epoch_stale`: the current epoch. */
  readonly epoch?: number;
}

/** A node refused a request, or did not respond. */
export class CallError extends CliError {
  /** Status of the response; 0 if there was none. */
  readonly status: number;
  readonly code: ErrorCode | undefined;
  readonly refusal: Refusal;
  /** Why there is no response; undefined with a response. */
  readonly #failure: FetchFailure | undefined;

  constructor(message: string, status: number, refusal: Refusal = {}, failure?: FetchFailure) {
    super(message);
    this.#failure = failure;
    this.status = status;
    this.code = refusal.code;
    this.refusal = refusal;
  }

  /** There is no response because the node's certificate could not be verified. */
  get isUntrusted(): boolean {
    return this.#failure?.isUntrusted === true;
  }

  /** Whether the node may have executed the request. */
  get mayBeDone(): boolean {
    if (this.status === 0) return this.#failure?.isUnsent !== true;
    if (this.code !== undefined) return ERRORS[this.code]?.nothingApplied !== true;
    // A proxy without a node behind it responds with 503.
    return this.status >= 500 && this.status !== 503;
  }

  /** Whether the same request may succeed in a moment. */
  get isTransient(): boolean {
    if (this.status === 0 || this.status === 503) return true;
    return this.code !== undefined && ERRORS[this.code]?.retryable === true;
  }
}

/**
 * Sends requests to one node. All but {@linkcode NodeClient.beginBackup} are safe to repeat, so each is
 * retried once if the connection fails or the node responds with 503.
 */
export class NodeClient {
  readonly id: number;
  readonly address: NodeAddress;
  readonly #token: string | undefined;

  constructor(id: number, address: NodeAddress, token: string | undefined) {
    this.id = id;
    this.address = address;
    this.#token = token;
  }

  /** @throws {CallError} like all of these methods */
  metrics(): Promise<NodeMetrics> {
    return metricsAt(this.address, this.#token);
  }

  /** Those of another node, which this one asks. */
  metricsOf(node: number): Promise<NodeMetrics> {
    return this.#act("GET", ADMIN_PATHS.onNode(node, ADMIN_PATHS.metrics), READ_MS_MAX, "nothing");
  }

  async whyNotReady(): Promise<string | undefined> {
    try {
      await call(`${this.address.httpUrl}/readyz`, "GET", this.#token, READ_MS_MAX, "lost");
    } catch (error) {
      return messageOf(error);
    }
  }

  drain(): Promise<Maintenance> {
    return this.#act("POST", ADMIN_PATHS.maintenance);
  }

  undrain(): Promise<Maintenance> {
    return this.#act("DELETE", ADMIN_PATHS.maintenance);
  }

  transfer(group: number, node: number): Promise<LeaderTransferred> {
    return this.#act("POST", ADMIN_PATHS.transfer(group, node));
  }

  addLearner(group: number, node: number): Promise<GroupMembers> {
    return this.#act("POST", ADMIN_PATHS.learner(group, node));
  }

  replace(group: number, node: number): Promise<GroupMembers> {
    return this.#act("POST", ADMIN_PATHS.replace(group, node));
  }

  setVoters(group: number, voters: readonly number[]): Promise<GroupMembers> {
    return this.#act("POST", ADMIN_PATHS.membership(group, voters));
  }

  snapshot(group: number): Promise<RaftSnapshotTaken> {
    return this.#act("POST", ADMIN_PATHS.snapshot(group));
  }

  purge(group: number): Promise<LogPurged> {
    return this.#act("POST", ADMIN_PATHS.purge(group));
  }

  flushCold(bucket: string, stream: string): Promise<ColdFlushed> {
    return this.#act("POST", ADMIN_PATHS.flushCold(bucket, stream));
  }

  forgetLife(life: string): Promise<LifeForgotten> {
    return this.#act("DELETE", ADMIN_PATHS.life(life));
  }

  backups(): Promise<BackupList> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.backups));
  }

  /**
   * Sent only once, because its result decides whether to try another node. If a node gets this
   * again within a minute, with the same `request`, it responds with the same operation.
   */
  beginBackup(isTemporary = false, request = ""): Promise<Operation> {
    const path = `${ADMIN_PATHS.backups}?temporary=${isTemporary}&request=${request}`;
    return this.#unlessOld(this.#act("POST", path, READ_MS_MAX, "nothing"));
  }

  /** Renews or ends a hold on a backup. */
  changeHold(method: string, path: string): Promise<unknown> {
    return this.#act(method, path);
  }

  verifyBackup(id: string): Promise<Operation> {
    return this.#act("POST", ADMIN_PATHS.verifyBackup(id));
  }

  deleteBackup(id: string): Promise<BackupDeleted> {
    return this.#act("DELETE", ADMIN_PATHS.backup(id));
  }

  operation(id: string): Promise<Operation> {
    return this.#act("GET", ADMIN_PATHS.operation(id));
  }

  /** Objects that the state of a group refers to. @param key of the state's first file */
  async objects(key: string): Promise<BackupObjects["objects"]> {
    return (await this.#act<BackupObjects>("GET", ADMIN_PATHS.fileObjects(key))).objects;
  }

  finishUpgrade(): Promise<UpgradeFinished> {
    return this.#unlessOld(this.#act("POST", ADMIN_PATHS.upgrade));
  }

  checkSecret(): Promise<SecretCheck> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.checkSecret));
  }

  checkTls(): Promise<TlsCheck> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.checkTls));
  }

  subscriptions(): Promise<SubscriptionList> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.subscriptions));
  }

  resumeWebhooks(): Promise<WebhooksResumed> {
    return this.#unlessOld(this.#act("POST", ADMIN_PATHS.resumeWebhooks));
  }

  /** Not repeated: a second request can find the same events. */
  retryEvents(
    bucket: string | null,
    id: string,
    from: string,
    isReplay: boolean,
  ): Promise<EventsRetried> {
    return this.#unlessOld(this.#act("POST", ADMIN_PATHS.retryEvents(bucket, id, from, isReplay)));
  }

  discardEvent(
    bucket: string | null,
    id: string,
    from: string,
    event: string,
  ): Promise<EventsRetried> {
    return this.#unlessOld(this.#act("POST", ADMIN_PATHS.discardEvent(bucket, id, from, event)));
  }

  deadLetters(bucket: string | null, id: string, from: string): Promise<DeadLetterList> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.deadLetters(bucket, id, from)));
  }

  folds(): Promise<FoldList> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.folds));
  }

  placement(): Promise<PlacementReport> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.placement));
  }

  setReplicas(count: number): Promise<PlacementReport> {
    return this.#unlessOld(this.#act("POST", ADMIN_PATHS.replicas(count)));
  }

  /** Moves a node's groups away, or keeps it. */
  setLeaving(node: number, isLeaving: boolean): Promise<PlacementReport> {
    return this.#unlessOld(this.#act(isLeaving ? "DELETE" : "POST", ADMIN_PATHS.node(node)));
  }

  nodes(): Promise<NodeList> {
    return this.#unlessOld(this.#act("GET", ADMIN_PATHS.nodes));
  }

  /** Those of any node's clients. */
  busyStreams(node: number): Promise<BusyStreamList> {
    return this.#act("GET", ADMIN_PATHS.onNode(node, ADMIN_PATHS.busyStreams), READ_MS_MAX);
  }

  /** Those of any node. */
  tokens(node: number): Promise<TokenList> {
    return this.#act("GET", ADMIN_PATHS.onNode(node, ADMIN_PATHS.tokens), READ_MS_MAX);
  }

  rotateWebhookKey(): Promise<WebhookKeyRotated> {
    return this.#unlessOld(this.#act("POST", ADMIN_PATHS.webhookKey));
  }

  /** Returns the data of a file in the node's store. This isn't repeated. */
  async *file(key: string): AsyncGenerator<Uint8Array<ArrayBuffer>> {
    const url = this.address.adminUrl + ADMIN_PATHS.file(key);
    const stop = new AbortController();
    const soon = async <T>(response: Promise<T>): Promise<T> => {
      const timer = setTimeout(() => stop.abort(), BYTES_MS_MAX);
      return await response.finally(() => clearTimeout(timer));
    };
    try {
      const init = { headers: headersWith(this.#token), signal: stop.signal } as const;
      const response = await soon(fetch(url, { ...init, redirect: "manual" }));
      if (response.status >= 300) throw refusal(response.status, await soon(response.text()));
      // An empty file has no body.
      const reader = (response.body ?? new Blob().stream()).getReader();
      for (;;) {
        const { done, value } = await soon(reader.read());
        if (done) return;
        yield value;
      }
    } catch (error) {
      if (error instanceof CallError) throw error;
      throw noResponseError(url, error, stop.signal.aborted ? BYTES_MS_MAX : undefined);
    } finally {
      // Whoever needs no more bytes ends the connection.
      stop.abort();
    }
  }

  async #act<T>(
    method: string,
    path: string,
    msMax = CHANGE_MS_MAX,
    repeats?: Repeats,
  ): Promise<T> {
    const { adminUrl } = this.address;
    return JSON.parse(await call(adminUrl + path, method, this.#token, msMax, repeats)) as T;
  }

  /** For paths that all newer nodes have. */
  async #unlessOld<T>(result: Promise<T>): Promise<T> {
    try {
      return await result;
    } catch (error) {
      if (!(error instanceof CallError) || error.code !== "not_found") throw error;
      const message = `node ${this.id} runs an older release, which can't do this`;
      throw new CallError(message, error.status, error.refusal);
    }
  }
}

/** Reads the metrics of a node whose id may be unknown. @throws {CallError} */
export async function metricsAt(
  { adminUrl }: NodeAddress,
  token: string | undefined,
): Promise<NodeMetrics> {
  const text = await call(adminUrl + ADMIN_PATHS.metrics, "GET", token, READ_MS_MAX);
  const metrics = parseObject(text) as Partial<NodeMetrics> | undefined;
  if (typeof metrics?.node_id !== "number" || !Array.isArray(metrics.raft_groups)) {
    throw new CallError(`${adminUrl} is not the admin address of a node`, 0);
  }
  return metrics as NodeMetrics;
}

async function call(
  url: string,
  method: string,
  token: string | undefined,
  msMax: number,
  repeats: Repeats = "refused",
): Promise<string> {
  for (let isLast = repeats === "nothing";; isLast = true) {
    let status: number;
    let text: string;
    try {
      const init = { method, headers: headersWith(token), redirect: "manual" } as const;
      const response = await fetch(url, { ...init, signal: AbortSignal.timeout(msMax) });
      status = response.status;
      text = await response.text();
    } catch (error) {
      const isLate = error instanceof DOMException && error.name === "TimeoutError";
      if (isLast || isLate) throw noResponseError(url, error, isLate ? msMax : undefined);
      await pause(REPEAT_MS);
      continue;
    }
    if (status < 300) return text;
    if (status !== 503 || isLast || repeats !== "refused") throw refusal(status, text);
    await pause(REPEAT_MS);
  }
}

function headersWith(token: string | undefined): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}

/** @param lateMs the time limit, if it is over */
function noResponseError(url: string, error: unknown, lateMs: number | undefined): CallError {
  const failure = failureOf(error);
  const why = lateMs === undefined ? failure.reason : `no response within ${lateMs / 1000} s`;
  return new CallError(`${new URL(url).origin}: ${why}`, 0, {}, failure);
}

/** The error in a response. @param epoch of the header `Producer-Epoch` */
export function refusal(status: number, text: string, epoch?: number): CallError {
  const error = (parseObject(text) as Partial<AdminError> | undefined)?.error;
  if (error === undefined) return new CallError(`the node responded with status ${status}`, status);
  const { code, message, leader_id, formation } = error;
  return new CallError(message, status, {
    code,
    leaderId: leader_id ?? undefined,
    formation,
    epoch,
  });
}

/** The innermost cause of a failed request, such as `connection refused (os error 111)`. */
export function reasonOf(error: unknown): string {
  return failureOf(error).reason;
}

function parseObject(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}
