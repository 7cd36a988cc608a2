/**
 * The driver of the TypeScript client, for any runtime.
 *
 * @module
 */

import {
  type Batch,
  type CachedToken,
  cacheToken,
  type FollowedBatch,
  type Stream,
  Ursula,
  UrsulaError,
} from "../../../client/mod.ts";
import type {
  CallEvent,
  ClientSettings,
  Command,
  Failure,
  Feature,
  Input,
  Outcome,
  ReadSettings,
  Target,
} from "../protocol.ts";
import { runJobCommand } from "./typescript_jobs.ts";

/** The features outside of Cloudflare Workers. */
export const FEATURES: readonly Feature[] = [
  "aggregates",
  "append batch",
  "bulk deletes",
  "call control",
  "fold removal",
  "follow",
  "forks",
  "json text",
  "listings",
  "multi-writes",
  "scheduled messages",
  "shared reads",
  "signals",
  "state readers",
  "workers",
];
const HOUR_MS = 3_600_000;
const INITIAL = { version: 1, seen: [] as unknown[] };

/** A command that is running. */
interface Running {
  readonly control: AbortController;
  readonly emit: (event: CallEvent) => void;
  resume?: () => void;
}

/** Runs commands with one client at a time. */
export class TypeScriptDriver {
  readonly #features: readonly Feature[];
  readonly #calls = new Map<number, Running>();
  readonly #streams = new Map<string, Stream>();
  #connected: Ursula | undefined;
  #token = { value: "", calls: 0 };
  #cache: CachedToken | undefined;

  constructor(features = FEATURES) {
    this.#features = features;
  }

  /** Runs the command in a line, and writes its events and its outcome as lines. */
  async handle(line: string, write: (line: string) => void): Promise<void> {
    const input: Input = JSON.parse(line);
    const { id } = input;
    const call: Running = {
      control: new AbortController(),
      emit: (event) => write(JSON.stringify({ id, event })),
    };
    if (this.#features.includes("call control")) this.#calls.set(id, call);
    const outcome = await this.#outcomeOf(input, call);
    this.#calls.delete(id);
    write(JSON.stringify({ id, outcome }));
  }

  get #client(): Ursula {
    if (!this.#connected) throw new Error("there is no client before `connect`");
    return this.#connected;
  }

  async #outcomeOf(command: Command, call: Running): Promise<Outcome> {
    try {
      const running = command.op === "loop"
        ? this.#loop(command, call)
        : "stream" in command
        ? runOnStream(this.#stream(command), command, call)
        : this.#run(command, call);
      return { value: await running ?? null };
    } catch (error) {
      return { error: failureOf(error, call.control.signal) };
    }
  }

  async #run(command: Exclude<Command, Target>, call: Running): Promise<unknown> {
    const { signal } = call.control;
    switch (command.op) {
      case "features":
        return this.#features;
      case "connect":
        return this.#connect(command);
      case "reset":
        for (const { control } of this.#calls.values()) control.abort();
        this.#connected = undefined;
        return this.#streams.clear();
      case "setToken":
        return void Object.assign(this.#token, { value: command.token, calls: 0 });
      case "clearToken":
        return this.#cache?.clear();
      case "tokenCalls":
        return this.#token.calls;
      case "cancel":
      case "stop":
        return this.#calls.get(command.call)?.control.abort();
      case "resume":
        return this.#calls.get(command.call)?.resume?.();
      case "together":
        return Promise.all(command.commands.map((one) => this.#outcomeOf(one, call)));
      case "abandon":
        this.#outcomeOf(command.command, call);
        return void await (await fetch(command.until)).text();
      case "follow": {
        const { pattern, from = "beginning", live, positions, jsonText } = command;
        const json = jsonText ? "text" : undefined;
        const options = { from, live, positions, json, ...waitOptions(call) } as const;
        return emitBatches(this.#client.follow(pattern, options).batches(), call);
      }
      case "configure":
        return void await this.#client.bucket(command.bucket).create({ ...command, signal });
      case "setQuota":
        return this.#client.bucket(command.bucket).setQuota(command.folder, command.quota);
      case "usage": {
        const { bytes, quota = null } = await this.#client.bucket(command.bucket).usage(
          command.folder,
        );
        return { bytes, quota };
      }
      case "list": {
        const names = [];
        const bucket = this.#client.bucket(command.bucket);
        for await (const { name } of bucket.streams({ signal })) names.push(name);
        return names;
      }
      case "deleteStreams":
        return void await this.#client.bucket(command.bucket).deleteStreams({ prefix: "", signal });
      case "work": {
        const { output: name, outputClient: other, writes } = command;
        const output = other ? new Ursula(other.url, { token: other.token }).stream(name) : name;
        const subscription = this.#client.subscription(command.subscription);
        return writes
          ? subscription.work(({ messages, write }) => write(output, sourceOf(messages)), {
            signal,
          })
          : subscription.work(({ messages }) => messages, { output, signal });
      }
      default:
        return runJobCommand(this.#client, command, signal, call.emit);
    }
  }

  async #loop(command: Extract<Command, { op: "loop" }>, { emit }: Running): Promise<void> {
    const { stream, from, pattern } = command;
    const emitBatch = (messages: unknown[], skipped = false) =>
      emit({ batch: { messages, offset: "", skipped, snapshot: null } });
    const options = { live: false, onGap: command.onGap ? () => emitBatch([], true) : undefined };
    if (pattern) {
      const positions = from ? { [stream]: { offset: from } } : undefined;
      const reader = this.#client.follow(pattern, { ...options, positions });
      for await (const { message } of reader) emitBatch([message]);
    } else {
      const onSnapshot = command.snapshots ? () => {} : undefined;
      const reader = this.#stream(command).open({ ...options, from, onSnapshot });
      for await (const message of reader) emitBatch([message]);
    }
  }

  #connect({ urls, token, tokenFunction, cachesToken, retryMs, collect }: ClientSettings): void {
    const current = this.#token = { value: token, calls: 0 };
    const getToken = () => {
      current.calls++;
      if (current.value === "throw") throw new LoginDown("the login is down");
      if (current.value === "none") return null;
      return current.value === "hang" ? new Promise<string>(() => {}) : current.value;
    };
    this.#cache = cachesToken ? cacheToken(getToken) : undefined;
    this.#connected = new Ursula(urls, {
      token: tokenFunction ? this.#cache ?? getToken : token,
      retryMs,
      collect,
    });
  }

  #stream({ stream: name, jsonText }: Target): Stream {
    const stream = this.#streams.get(name) ??
      this.#client.stream(name, { json: jsonText ? "text" : undefined });
    this.#streams.set(name, stream);
    return stream;
  }
}

async function runOnStream(
  stream: Stream,
  command: Extract<Command, Target>,
  call: Running,
): Promise<unknown> {
  const { signal } = call.control;
  switch (command.op) {
    case "create":
    case "close":
    case "delete":
      return void await stream[command.op]({ signal });
    case "createWith": {
      const { messages, forkOf, bytes } = command;
      const contentType = bytes ? "application/octet-stream" : undefined;
      return stream.create({ messages, forkOf, contentType, signal });
    }
    case "retain":
      return await stream.retain({ ...command, signal });
    case "append": {
      const { message, ifMatch, seq, incarnation } = command;
      return (await stream.append(message, { ifMatch, seq, incarnation, signal })).offset;
    }
    case "storeNumber": {
      const value = { order: { total: [1, Number(command.number)] } }, { offset } = command;
      return void await (offset ? stream.publishSnapshot(value, offset) : stream.append(value));
    }
    case "appendSource":
      return void await stream.append(sourceOf(command.messages, command.fails), { signal });
    case "appendBatch":
      return (await stream.appendBatch(command.messages, { seq: command.seq, signal })).map((
        { offset },
      ) => offset);
    case "appendAtomically": {
      const { messages, ifMatch, incarnation } = command;
      return (await stream.appendBatch(messages, { ifMatch, incarnation, signal })).at(-1)?.offset;
    }
    case "read": {
      const { from, live, maxBytes, snapshots } = command;
      const onSnapshot = snapshots ? () => {} : undefined;
      const reader = stream.open({ from, live, maxBytes, onSnapshot, ...waitOptions(call) });
      return emitBatches(reader.batches(), call, command);
    }
    case "load":
      return stream.load((state, message) => (state.seen.push(message), state), INITIAL, {
        accepts: ({ version }) => version === 1,
        signal,
      });
    case "end":
      return (await (command.of === "info" ? stream.info({ signal }) : stream.last(1)))?.offset;
    case "last":
      return (await stream.last(command.count, { signal })).messages.map(toPlain);
    case "state":
      return toPlain((await stream.state({ lenient: command.lenient, signal })).state);
    case "setFold": {
      const { builtin = "json-merge-patch", replace, discardState } = command;
      return void await stream.fold.set(builtin, { replace, discardState, signal });
    }
    case "deleteFold":
      return void await stream.fold.delete({ discardState: command.discardState, signal });
    case "publishSnapshot":
    case "saveCheckpoint": {
      const { state, offset, incarnation } = command;
      return stream[command.op](state, offset, { incarnation, signal });
    }
    case "deleteCheckpoint":
      return stream.deleteCheckpoint({ signal });
    case "pendingSnapshot":
      return (await stream.info({ signal }))?.pendingSnapshotOffset;
    case "schedule": {
      const { message, key, ifMatch } = command;
      return void await stream.append(message, { delayMs: HOUR_MS, key, ifMatch, signal });
    }
    case "waiting": {
      const keys = [];
      for await (const { key } of stream.waiting({ signal })) keys.push(key);
      return keys;
    }
    case "unschedule":
      return stream.cancel(command.key, { signal });
    case "signal":
      return stream.signals(command.channel).send(command.message, { signal });
  }
}

function waitOptions({ control: { signal }, emit }: Running) {
  return { signal, onWait: (reason?: UrsulaError) => emit({ wait: reason?.code ?? null }) };
}

async function emitBatches(
  batches: AsyncIterable<Batch | FollowedBatch>,
  call: Running,
  { stopAfter, pauseAfter }: ReadSettings = {},
): Promise<void> {
  let count = 0;
  for await (const batch of batches) {
    call.emit({
      batch: {
        messages: batch.messages.map(toPlain),
        offset: batch.offset,
        skipped: "skipped" in batch && batch.skipped === true,
        snapshot: toPlain(batch.snapshot?.state ?? null),
      },
    });
    if (++count === stopAfter) return;
    if (count === pauseAfter) await new Promise<void>((resolve) => call.resume = resolve);
  }
}

async function* sourceOf(messages: readonly unknown[], fails = false): AsyncGenerator<unknown> {
  for (const message of messages) {
    yield message;
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  if (fails) throw new Error("the source has failed");
}

function toPlain(message: unknown): unknown {
  return message instanceof Uint8Array ? new TextDecoder().decode(message) : message;
}

function failureOf(error: unknown, signal: AbortSignal): Failure {
  const message = String(error);
  if (error instanceof LoginDown) {
    return { kind: "client", message, isTokenError: true, maybeApplied: false };
  }
  if (error instanceof UrsulaError) {
    const { code, maybeApplied, deleted = 0, left } = error;
    const deletion = left && { deleted, left: left.map(({ name }) => name) };
    return { kind: "client", message, code, maybeApplied, deletion };
  }
  return { kind: signal.aborted && isReasonOf(signal, error) ? "cancelled" : "other", message };
}

/** React Native's signals have no reason. */
function isReasonOf(signal: AbortSignal, error: unknown): boolean {
  return "reason" in signal ? error === signal.reason : Object(error).name === "AbortError";
}

/** What the token function throws. */
class LoginDown extends Error {}
