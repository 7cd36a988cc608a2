/**
 * Sends the writes of one `Stream` object in the order of the calls, and combines the appends that
 * wait.
 *
 * @module
 */

import { abortable, onAbort } from "../abort.ts";
import {
  type Body,
  copyIfMutable,
  encode,
  isInMemory,
  isJson,
  isSource,
  isStream,
} from "../encoding/content.ts";
import { pathBelow } from "../encoding/path.ts";
import { type Appended, withMaybeApplied } from "../errors.ts";
import {
  abort,
  captureContext,
  type InContext,
  isPage,
  reasonOf,
  throwIfAborted,
} from "../runtime.ts";
import { unwrapTokenError } from "../token_errors.ts";
import { tryToken } from "../sharing/by_token.ts";
import type { Author } from "../transport/author.ts";
import type { Reply } from "../transport/reply.ts";
import { isOtherUser } from "../users.ts";
import { BATCH_ITEMS_MAX, sendBatch } from "./batch.ts";
import { checkEnd, type Conditions, conditionsOf } from "./conditions.ts";
import { type ContentType, mayBeWrongType } from "./content_type.ts";
import { authorOf, knownOf } from "./known.ts";
import { Producer } from "./producer.ts";
import { type DeliveryOptions, isScheduled, schedule } from "./scheduled.ts";
import { sendSource } from "./source.ts";
import {
  type AppendOptions,
  type AppendOutcome,
  type SizeLimits,
  Transfer,
  type WriteTarget,
} from "./transfer.ts";

/** Maximum length of messages that are combined in one request, in characters or bytes. */
const COMBINED_LENGTH_MAX = 1024 * 1024;
/**
 * An append this soon after its stream's last result probably comes from a loop that awaits each one.
 * A wrong guess only changes when a request is sent.
 */
const LOOP_GAP_MS = 2;

interface Queued {
  readonly signal: AbortSignal | undefined;
  readonly reject: (reason: unknown) => void;
  /** The context of its caller, on which the program's source, `token` or `fetch` may depend. */
  readonly inContext: InContext | undefined;
  /** The token of its caller, once that was needed. */
  token?: string | undefined;
  delay?: Delay;
}

/** A write is held up by an earlier one that waits for a token. */
interface Delay {
  /** A token of the user who has made the write. */
  readonly boundToken: Promise<string | undefined>;
  readonly sinceMs: number;
}

interface QueuedAppend extends Queued {
  readonly kind: "append";
  /** The result of `copyIfMutable()`. */
  readonly message: unknown;
  readonly options: DeliveryOptions & Conditions;
  readonly calledMs: number;
  readonly resolve: (appended: Appended) => void;
}

/** A write that sends its own requests, such as a close. */
interface QueuedAction extends Queued {
  readonly kind: "action";
  readonly run: () => Promise<void>;
}

/** The writes that may use the token of the first one. Undefined if all may. */
type Eligible = ReadonlySet<Queued> | undefined;

/** Appends for one transfer. A source or a file is alone, and has no body. */
interface Group {
  readonly appends: QueuedAppend[];
  readonly bodies: Body[];
}

/** The writes to one stream. Only one transfer or action is in flight at a time. */
export class WriteQueue {
  readonly #target: WriteTarget;
  readonly #type: ContentType;
  readonly #producer: Producer;
  /** Undefined without a token function. */
  readonly #author: Author | undefined;
  readonly #limits: SizeLimits = { itemsMax: BATCH_ITEMS_MAX, bytesMax: Infinity };
  #waiting: (QueuedAppend | QueuedAction)[] = [];
  #isDraining = false;

  constructor(target: WriteTarget, type: ContentType) {
    this.#target = target;
    this.#type = type;
    this.#producer = new Producer(target);
    this.#author = authorOf(target);
    if (!this.#author) return;
    this.#author.acceptsToken = target.acceptsToken;
    this.#author.onWaiting = () => this.#waiting.forEach(this.#noteDelay, this);
  }

  /** While it is `in-doubt`, nothing is in flight, but its next append has to fence an earlier one. */
  get state(): "busy" | "in-doubt" | "idle" {
    if (this.#isDraining) return "busy";
    return this.#producer.needsFence ? "in-doubt" : "idle";
  }

  /** The size of the last body that wasn't stored, in bytes. */
  get failedBytes(): number {
    return this.#producer.failedBytes;
  }

  /** See `Stream.append()`. */
  async append(given: unknown, delivery: DeliveryOptions): Promise<Appended> {
    const message = copyIfMutable(given);
    const { signal, deliverAt, delayMs, key } = delivery;
    const options = { deliverAt, delayMs, key, ...conditionsOf(this.#target, delivery) };
    // The request for the content type must not precede this refusal.
    if (isScheduled(options)) pathBelow(this.#target.paths, "later");
    const inContext = this.#captureCaller(!isInMemory(message));
    const calledMs = Date.now();
    try {
      throwIfAborted(signal);
      return await abortable(signal, () =>
        new Promise((resolve, reject) => {
          this.#push({
            kind: "append",
            message,
            options,
            calledMs,
            signal,
            resolve,
            reject,
            inContext,
          });
        }));
    } catch (reason) {
      // A source that was never read would keep its own connection open.
      if (isStream(message) && !message.locked) message.cancel(reason).catch(() => {});
      throw reason;
    }
  }

  /** See `Stream.appendBatch()`. With the producer of `append()`, each fences the other. */
  async appendBatch(messages: readonly unknown[], options: AppendOptions): Promise<Appended[]> {
    const copies = messages.map(copyIfMutable);
    const { signal } = options, target = this.#target, producer = this.#producer;
    const conditions = conditionsOf(target, options);
    return await this.run(signal, async (author) => {
      if (copies.length === 0) {
        return checkEnd(target, conditions, { signal, author }).then(() => []);
      }
      const contentType = await this.#type.find({ signal, author });
      const common = { producer, contentType, signal, author };
      const { ifMatch, seq, incarnation = target.incarnation } = conditions;
      if ((ifMatch ?? seq) === undefined) {
        return sendBatch({ ...common, stream: { ...target, incarnation } }, copies);
      }
      const bodies = copies.map((copy) => encode(copy, isJson(contentType), target.mode));
      const transfer = new Transfer({ ...common, ...conditions, target, limits: this.#limits });
      try {
        return transfer.remember(await transfer.sendAtomically(bodies));
      } catch (error) {
        throw unwrapTokenError(error);
      } finally {
        producer.finish();
      }
    });
  }

  /** See `Stream.close()`. */
  close(signal: AbortSignal | undefined): Promise<Appended> {
    const { connection, paths, incarnation, memory } = this.#target;
    // Without a producer, because the stream may already be closed.
    const headers = { "stream-closed": true, "stream-incarnation": incarnation };
    const request = { method: "POST", headers, signal, collect: true, needsOffset: true };
    const parse = ({ offset, incarnation }: Reply): Appended => {
      memory?.note(offset, incarnation);
      return { offset };
    };
    return this.run(signal, (author) => connection.call(paths.flat, { ...request, author }, parse));
  }

  /** Runs an action after the earlier writes, and before later ones. */
  run<T>(
    signal: AbortSignal | undefined,
    action: (author: Author | undefined) => Promise<T>,
  ): Promise<T> {
    const inContext = this.#captureCaller();
    return abortable(signal, () =>
      new Promise((resolve, reject) => {
        const run = () => action(this.#author).then(resolve, reject);
        this.#push({ kind: "action", run, signal, reject, inContext });
      }));
  }

  /**
   * The first caller needs none, since the queue is drained in its context.
   *
   * @param hasSource whether the write runs the caller's own code, such as a generator
   */
  #captureCaller(hasSource = false): InContext | undefined {
    const { token, fetch } = this.#target.connection.options;
    const dependsOnCaller = hasSource || typeof token === "function" || fetch !== undefined;
    return this.#isDraining && dependsOnCaller ? captureContext() : undefined;
  }

  #push(write: QueuedAppend | QueuedAction): void {
    this.#waiting.push(write);
    if (!this.#isDraining) this.#drain();
    else if (this.#author?.isWaiting) this.#noteDelay(write);
  }

  /** Finds out now whose write this is. When its turn comes, another user may have logged in. */
  #noteDelay(write: Queued): void {
    const lastToken = this.#author?.acceptedToken;
    const ask = () => tryToken(this.#target.connection);
    const boundToken = write.delay?.boundToken ??
      (write.inContext?.(ask) ?? ask()).then((token) => token || lastToken);
    write.delay = { boundToken, sinceMs: Date.now() };
  }

  /** Lets the author continue with this write. */
  async #takeOver(author: Author, { delay }: Queued): Promise<void> {
    author.boundToken = await delay?.boundToken;
    author.queuedMs = delay && author.isWaiting ? Math.max(Date.now() - delay.sinceMs, 0) : 0;
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    // Other calls at the same moment can then be combined with the first.
    await undefined;
    while (this.#waiting[0]) {
      const first = this.#waiting[0];
      await (first.inContext
        ? first.inContext(() => this.#sendNext(first))
        : this.#sendNext(first));
    }
    this.#isDraining = false;
  }

  /** Sends the first write of the queue, and those that can go with it. Never rejects. */
  async #sendNext(first: QueuedAppend | QueuedAction): Promise<void> {
    const author = this.#author;
    if (author) await this.#takeOver(author, first);
    if (first.signal?.aborted) return void this.#waiting.shift();
    if (first.kind === "action") {
      this.#waiting.shift();
      return await first.run();
    }
    const eligible = this.#mayHaveSeveralUsers || first.delay
      ? await this.#ofSameUser(first)
      : undefined;
    const guess = this.#type.guess(first.message);
    if (guess && await this.#tryGuess(guess, eligible) === "settled") return;
    let contentType: string;
    try {
      contentType = await this.#type.find({ author });
    } catch (reason) {
      const failed = this.#waiting.filter((write) => eligible?.has(write) ?? true);
      for (const { reject } of this.#waiting.splice(0, failed.length)) reject(reason);
      return;
    }
    const group = this.#takeGroup(contentType, eligible, "reject");
    settle(group, await this.#transfer(group, contentType));
  }

  /** On a server, a token function can return the token of whoever calls it. */
  get #mayHaveSeveralUsers(): boolean {
    return typeof this.#target.connection.options.token === "function" && !isPage();
  }

  /** Returns the first write, and those right after it that can be sent with its token. */
  async #ofSameUser(first: Queued): Promise<Set<Queued>> {
    const ask = () => tryToken(this.#target.connection);
    const same = new Set([first]);
    for (const write of this.#waiting.slice(1, BATCH_ITEMS_MAX)) {
      if (first.delay) {
        if (!write.delay) break;
        if (isOtherUser(await first.delay.boundToken, await write.delay.boundToken)) break;
      }
      if (this.#mayHaveSeveralUsers) {
        first.token ??= await ask();
        write.token ??= await write.inContext?.(ask);
        if (first.token === undefined || write.token !== first.token) break;
      }
      same.add(write);
    }
    return same;
  }

  async #tryGuess(contentType: string, eligible: Eligible): Promise<"settled" | "requeued"> {
    const group = this.#takeGroup(contentType, eligible, "stop");
    const outcomes = await this.#transfer(group, contentType);
    if (outcomes.every(mayBeWrongType)) {
      knownOf(this.#target).contentType = undefined;
      this.#waiting = [...group.appends, ...this.#waiting];
      return "requeued";
    }
    settle(group, outcomes);
    return "settled";
  }

  /**
   * Takes the next appends that fit into one request.
   *
   * @param onMisfit what to do at a message that a stream of this type can't store
   */
  #takeGroup(contentType: string, eligible: Eligible, onMisfit: "reject" | "stop"): Group {
    const forJson = isJson(contentType);
    const itemsMax = forJson ? Infinity : this.#limits.itemsMax;
    const appends: QueuedAppend[] = [];
    const bodies: Body[] = [];
    let length = 0;
    let taken = 0;
    for (const write of this.#waiting) {
      if (write.kind === "action" || appends.length === itemsMax) break;
      if (eligible && !eligible.has(write)) break;
      try {
        throwIfAborted(write.signal);
        const { message } = write;
        const body = isInMemory(message) ? encode(message, forJson, this.#target.mode) : undefined;
        length += body && canCombine(write, body, forJson) ? body.length : Infinity;
        if (appends.length > 0 && length > COMBINED_LENGTH_MAX) break;
        appends.push(write);
        if (body) bodies.push(body);
      } catch (reason) {
        if (onMisfit === "stop" && !write.signal?.aborted) break;
        write.reject(reason);
      }
      taken++;
    }
    this.#waiting.splice(0, taken);
    return { appends, bodies };
  }

  /** Returns an outcome for each append. Never rejects. */
  async #transfer({ appends, bodies }: Group, contentType: string): Promise<AppendOutcome[]> {
    const [first] = appends;
    if (!first) return [];
    const { options, message } = first;
    // A signal costs time, so there is none if nothing can abort the transfer.
    const hasSource = bodies.length === 0;
    const stop = hasSource || first.signal ? new AbortController() : undefined;
    const unlink = stop && abortWithLast(appends, stop);
    const gapMs = first.calledMs - (knownOf(this.#target).storedMs ?? Infinity);
    const transfer = new Transfer({
      target: this.#target,
      producer: this.#producer,
      limits: this.#limits,
      contentType,
      author: this.#author,
      isUrgent: !hasSource && gapMs >= 0 && gapMs <= LOOP_GAP_MS,
      isSource: hasSource && isSource(message),
      ifMatch: options.ifMatch,
      seq: options.seq,
      incarnation: options.incarnation,
      refusals: options.refusals,
      signal: stop?.signal,
    });
    try {
      if (isScheduled(options)) {
        return transfer.remember([await schedule(transfer, bodies[0], options)]);
      }
      if (hasSource && stop) return transfer.remember([await sendSource(transfer, message, stop)]);
      return transfer.remember(await transfer.sendMessages(bodies));
    } catch (error) {
      return [{ error: transfer.offset ? withMaybeApplied(error, true) : error }];
    } finally {
      unlink?.();
      this.#producer.finish();
      if (transfer.offset) {
        const known = knownOf(this.#target);
        known.contentType = contentType;
        known.storedMs = Date.now();
      }
    }
  }
}

function canCombine({ options }: QueuedAppend, body: Body, forJson: boolean): boolean {
  const { ifMatch, seq, incarnation } = options;
  const hasOwnHeaders = (ifMatch ?? seq ?? incarnation) !== undefined || isScheduled(options);
  // In a JSON stream, bytes are a whole body that nobody has checked.
  return !hasOwnHeaders && forJson === (typeof body === "string");
}

/** Aborts a transfer once all its callers have left. Returns how to unlink them, if they all can. */
function abortWithLast(appends: QueuedAppend[], stop: AbortController): (() => void) | undefined {
  if (!appends.every(({ signal }) => signal)) return undefined;
  let callers = appends.length;
  const links = appends.map(({ signal }) =>
    onAbort(signal, () => {
      callers--;
      if (callers === 0) abort(stop, reasonOf(signal));
    })
  );
  return () => links.forEach((unlink) => unlink());
}

function settle({ appends }: Group, outcomes: readonly AppendOutcome[]): void {
  outcomes.forEach((outcome, at) => {
    if ("error" in outcome) appends[at]?.reject(unwrapTokenError(outcome.error));
    else appends[at]?.resolve(outcome);
  });
}
