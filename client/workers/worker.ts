/**
 * Processes the events of subscriptions. Programs only load this module when they do so, since web
 * pages don't need it.
 *
 * @module
 */

import { abortable, onAbort, raceWithTimeout } from "../abort.ts";
import { Answers } from "./answer.ts";
import { Cancellation } from "./cancellation.ts";
import { type Connection, ignoreError, TRANSIENT_ERRORS } from "../transport/connection.ts";
import { toJson } from "../encoding/content.ts";
import type { UrsulaError } from "../errors.ts";
import { codeOf, decisionOf, describe } from "./failures.ts";
import { messagesOf, removeIfUnused, store, type Target, targetOf } from "./output.ts";
import { pathsOf } from "../encoding/path.ts";
import type { Batch } from "../reading/session.ts";
import { Stream } from "../resources/stream.ts";
import type { WorkOptions } from "./subscription.ts";
import { after, callHandler, keepLease, partOf } from "./time_limits.ts";
import {
  acknowledge,
  type Claim,
  type ClaimedStream,
  type Events,
  type Failure,
  type Handler,
  type ProcessOptions,
} from "./wake.ts";

/** The stream, or these events, don't exist any more. */
const DELETED = /stream_(not_found|gone)|incarnation_mismatch|offset_beyond_tail/;
/** The server's disk was put back to an earlier state, without some wakes. */
const FORGOTTEN = /offset_(beyond_tail|not_boundary)/;
/** Somebody else has stored an answer, or deleted the output. */
const OUTRUN = /input_mismatch|stream_not_found/;
/** There is nothing to do, or another worker is doing it. */
const IDLE = /ALREADY_CLAIMED|NO_PENDING_WORK/;
/** Maximum pause before a worker continues after an outage. */
const PAUSE_MS_MAX = 2_000;
/**
 * How long a worker lets others be faster if it asks in vain more often than it gets events. Doubles each
 * time. Otherwise, each event would have all idle workers ask for it.
 */
const REST_MS = 12;
const MISSES_MAX = 5;
/**
 * How many events come one by one in a later attempt. The failure may have concerned any of them, and
 * each further try of several would begin with another pause.
 */
const SINGLES = 100;
/**
 * How long to wait for an answer that can have events. Another request could get others, and those in
 * the late answer would wait until their lease ends.
 */
const CLAIM_MS_MAX = 15_000;
/** After this time without an answer, events are acknowledged once more, on another connection. */
const ACK_MS_MAX = 3_000;
/** Docker ends a process 10 s after it has told it to stop. */
const GRACE_MS = 8_000;
/** How many streams a worker remembers that the offset of a claim didn't fit. */
const MISFITS_MAX = 1_000;

/** What became of a claim. */
interface Outcome {
  /** More events, with the next claim. */
  readonly next?: Claim | undefined;
  readonly failure?: { readonly reason: unknown } | undefined;
  /** Whether the failure only concerns an event. The others go on. */
  readonly isFault: boolean;
  /** Why the server doesn't know what became of the claim. */
  readonly refusal?: { readonly reason: unknown } | undefined;
  /** Whether the server has said that there are no more events. */
  readonly isLast?: boolean | undefined;
}

/** What a worker adds to the options of its program. */
interface WorkerContext {
  /** Aborted when running handlers must end. By default, the program's signal also tells them. */
  readonly over?: AbortSignal | undefined;
  /** Gets the next events together with the last acknowledgement. Called before that is sent. */
  readonly requestNext?: () => void;
  /** Called if the server takes a third of the lease to answer. */
  readonly onSlow?: (claim: Claim) => void;
  /** Whether an offset that is within a message can belong to an earlier stream at this path. */
  readonly mayBeReplaced?: (stream: string, reason: UrsulaError) => boolean;
}

/** What a worker has made for the events of a stream. */
interface Made {
  /** Their output. */
  target?: Target | undefined;
  /** What the last call of the handler has written. */
  answers?: Answers;
}

/** Calls the handler with the events of a claim, and acknowledges them. See `Wake.process()`. */
export async function processClaim<T, S>(
  connection: Connection,
  path: string,
  claim: Claim,
  handler: Handler<T, S>,
  { signal, concurrency = 1, output, timeoutMs, cancelOnDelete = true }: ProcessOptions = {},
  { over, requestNext, onSlow = () => {}, mayBeReplaced }: WorkerContext = {},
): Promise<Outcome> {
  const offsets = new Map<string, string>();
  let failure: Outcome["failure"];
  /** Whether a failed event only holds up its own stream. */
  let isApart = false;
  /** What the last call of the handler has written. */
  let answers: Answers | undefined;
  let failed: Failure | undefined;
  /** Whether the handler has said what should follow. */
  let isDecided = false;
  /** Why something of a cancelled job is left. */
  let leftover: Outcome["failure"];
  // Not `AbortSignal.any()`: in Node 20, each call needs memory as long as the user's signal
  // exists.
  const stop = new AbortController();
  const lost = new AbortController();
  const abort = () => {
    stop.abort(signal?.reason);
    if (!over) lost.abort(signal?.reason);
  };
  const fail = (reason: unknown) => {
    failure ??= { reason };
    stop.abort(reason);
    lost.abort(reason);
  };
  const forget = onAbort(signal, abort);
  if (signal?.aborted) abort();
  let isLost = false;
  const lease = keepLease({
    ...{ connection, path, claim, offsets },
    onSlow: () => onSlow(claim),
    onLost(reason) {
      isLost = codeOf(reason).endsWith("FENCED");
      fail(reason);
    },
  });

  /** Whether an error only concerns the event, and not the server or this program. */
  function isFault(reason: unknown, isOfHandler = false): boolean {
    const code = codeOf(reason);
    return isApart && !stop.signal.aborted && !TRANSIENT_ERRORS.test(code) &&
      // With an invalid token or a broken proxy, this program can't get the next events, either.
      (isOfHandler || !/^40[13]|unexpected|unfinished/.test(code));
  }

  async function processStream(pending: ClaimedStream): Promise<void> {
    const job = new Cancellation(connection, pending.path, cancelOnDelete);
    const made: Made = {};
    await processEvents(pending, job, made).catch((reason) => {
      if (!job.signal.aborted) throw reason;
    });
    if (!job.signal.aborted) return;
    const { target } = made;
    await Promise.all([made.answers?.discard(), target && removeIfUnused(connection, target)])
      .catch((cause) => {
        const what = `the answer to the cancelled job in ${pending.path} can't be deleted`;
        leftover ??= { reason: new Error(`${what}: ${cause}`, { cause }) };
      });
  }

  async function processEvents(
    pending: ClaimedStream,
    job: Cancellation,
    made: Made,
  ): Promise<void> {
    const { path: stream, tail_offset, attempt, retry } = pending;
    let { acked_offset: from, incarnation } = pending;
    // Events that are processed once more have a position of their own.
    const inputPath = pathsOf(retry ? `${stream}/${from}` : stream).flat;
    const input = new Stream<T, S>(connection, stream);
    /** Whether to pass on events one by one, to find the one that fails. */
    let isSingle = retry || (attempt !== undefined && attempt > 1);
    let singleTo = retry ? tail_offset : "";
    let singles = isSingle ? SINGLES : 0;
    let isBegun = !isSingle;
    isApart = attempt !== undefined;

    const goTo = (offset: string) => offsets.set(stream, from = offset);

    async function next(): Promise<Batch<T, S> | undefined> {
      const maxBytes = isSingle ? 1 : undefined;
      const options = { from, incarnation, live: false, signal: stop.signal, maxBytes };
      try {
        for await (const batch of input.open(options).batches()) return batch;
      } catch (reason) {
        // Older servers only send the incarnation if the subscription has `concurrency`.
        const isUnsure = !incarnation && codeOf(reason).endsWith("offset_not_boundary");
        if (!isUnsure || !mayBeReplaced?.(stream, reason as UrsulaError)) throw reason;
      }
    }

    if (output) incarnation ??= (await input.info({ signal: stop.signal }))?.incarnation;
    job.incarnation = incarnation;
    while (from < tail_offset) {
      /** Why this event can't have an answer. */
      let problem: Outcome["failure"];
      if (output && !made.target) {
        try {
          made.target = await targetOf(connection, output, stream, inputPath, job, stop.signal);
        } catch (reason) {
          if (job.signal.aborted || !isFault(reason)) throw reason;
          problem = { reason };
          isSingle = true;
        }
        const [answered = "", of] = made.target?.position.split("~") ?? [];
        // The acknowledged offset can be higher, because an event that was given up has no answer.
        if (of === incarnation && answered > from) {
          goTo(answered);
          continue;
        }
      }
      const batch = await ignoreError(DELETED, next());
      if (!batch) return await job.noteEnd();
      job.incarnation = incarnation ??= batch.incarnation;
      const { messages, snapshot, offset } = batch;
      // A recovery has cut off the other events.
      if (!messages.length && offset <= from) return;
      // The event doesn't exist any more, and the handler may have got later ones already.
      if (retry && snapshot) return void goTo(tail_offset);
      if (!isBegun) {
        // An event that ends its process at once would otherwise be tried for ever.
        await acknowledge(connection, path, claim, offsets, { done: false, begun: true }, {
          signal: stop.signal,
        });
        isBegun = true;
      }
      let isOfHandler = false;
      try {
        if (problem) throw problem.reason;
        if (messages.length || snapshot) {
          stop.signal.throwIfAborted();
          isOfHandler = true;
          const count = from === pending.acked_offset ? attempt ?? 1 : 1;
          const call = (signal: AbortSignal) => {
            const written = answers = made.answers = new Answers(connection, path, claim, job);
            const write: Events["write"] = (to, source, options) =>
              written.write(to, source, { signal, ...options });
            return messagesOf(handler({ ...batch, stream, attempt: count, signal, write }));
          };
          const limits = { timeoutMs, lost: lost.signal, cancelled: job.signal, over };
          const answer = await job.watch(() => callHandler(call, limits));
          isOfHandler = false;
          // After the end of the lease, the handler may have stopped in the middle.
          if (failure || job.signal.aborted) return;
          if (made.target) {
            await job.check(lost.signal);
            const position = `${offset}~${incarnation}`;
            const stored = store(connection, made.target, inputPath, position, answer);
            made.target = await ignoreError(OUTRUN, stored);
            if (!made.target) continue;
          }
        }
      } catch (reason) {
        if (job.signal.aborted) return;
        const isOne = messages.length < (snapshot ? 1 : 2) && !(messages[0] instanceof Uint8Array);
        const isAlone = isSingle || isOne;
        // A handler that was told to stop may take that for a failure of its event.
        const mayDecide = isOfHandler && !lost.signal.aborted && !over?.aborted;
        const decision = mayDecide ? decisionOf(reason) : undefined;
        if (decision && !isApart) {
          const message = "RetryLater and GiveUp need a subscription with concurrency";
          throw new Error(message, { cause: reason });
        }
        // Answers that are too long together can fit one by one.
        const canHelp = !isAlone && !isOfHandler && codeOf(reason).startsWith("413");
        if (!canHelp && !decision && !isFault(reason, isOfHandler)) throw reason;
        // A handler that wants a pause must not be called again at once.
        if (isAlone || decision?.retry_after_ms !== undefined) {
          failed = {
            error: describe(reason),
            end_offset: isAlone ? offset : undefined,
            ...decision,
          };
          isDecided = !!decision;
          throw reason;
        }
        isSingle = true;
        singleTo = offset;
        continue;
      }
      goTo(offset);
      if (--singles <= 0 && offset >= singleTo) isSingle = false;
    }
  }

  const rest = claim.streams.filter(({ has_pending }) => has_pending).values();
  const work = async () => {
    const { sure } = lease;
    if (sure) await abortable(stop.signal, () => sure);
    for (const pending of rest) await processStream(pending);
  };
  await Promise.all(Array.from({ length: concurrency }, () => work().catch(fail)));
  lease.end();
  forget();
  if (signal?.aborted && !isDecided) failed = undefined;
  const isWell = !failure || !!failed || !!signal?.aborted;
  if (isLost) return { failure, isFault: !!failed, refusal: failure };
  let refusal: Outcome["refusal"];
  // After other errors, the events wait until the lease ends or the webhook is sent again.
  const end = { done: isWell || isApart, failed };
  const mayHaveNext = !!requestNext && isApart && isWell && !signal?.aborted || undefined;
  if (mayHaveNext) requestNext?.();
  let again: AbortController | undefined;
  const cancel = after(mayHaveNext ? ACK_MS_MAX : Infinity, () => {
    const { signal } = again = new AbortController();
    acknowledge(connection, path, claim, offsets, end, { signal }).catch(() => {});
  });
  const sentMs = Date.now();
  const answer = await acknowledge(
    connection,
    path,
    claim,
    offsets,
    { ...end, next: mayHaveNext },
    { silenceMs: mayHaveNext && CLAIM_MS_MAX },
  ).catch((reason) => {
    refusal = { reason };
    fail(reason);
  });
  cancel();
  again?.abort();
  // Nobody finishes them any more.
  if (answer?.given_up) await answers?.discard().catch(() => {});
  const next = answer?.next && { ...answer.next, sentMs };
  const isLast = mayHaveNext && !!answer && !next;
  // Waiting isn't an error.
  if (failed?.counts === false) return { next, failure: refusal, isFault: false, isLast };
  return {
    next,
    failure: failure ?? leftover,
    isFault: !!(failure ? failed : leftover),
    refusal,
    isLast,
  };
}

/** Gets the next events of a subscription, unless there are none. */
export async function claimNext(
  connection: Connection,
  path: string,
  { worker = "client", signal }: WorkOptions,
): Promise<Claim | undefined> {
  const sentMs = Date.now();
  const request = { method: "POST", body: toJson({ worker }), signal, silenceMs: CLAIM_MS_MAX };
  const response = await ignoreError(IDLE, connection.send(`${path}/claim`, request));
  return response && { ...await response.json(), sentMs };
}

/** Claims and processes the events of a subscription, for `Subscription.work()`. */
export async function workOn<T, S>(
  connection: Connection,
  path: string,
  handler: Handler<T, S>,
  options: WorkOptions,
): Promise<void> {
  const { concurrency = 1, onError = console.error, graceMs = GRACE_MS } = options;
  /** Lets workers begin nothing new. */
  const stop = new AbortController();
  const { signal } = stop;
  /** Ends what they have begun. */
  const over = new AbortController();
  const abort = () => stop.abort(options.signal?.reason);
  let cancelOver = () => {};
  onAbort(signal, () => {
    cancelOver = after(graceMs, () => over.abort(signal.reason));
  });
  const workers = new Set<Promise<void>>();
  let workersMax = 1;
  let running = 0;
  let wakes = 0;
  /** The last wake after which a worker has asked for events. */
  let asked = 0;
  /** How much more often there was nothing than something, and until when others can be faster. */
  let misses = 0;
  let restsUntilMs = 0;
  let isAsking = false;
  let isConnected = false;
  let isSlow = false;
  /** Streams, with their incarnations, that a claim's offset didn't fit. */
  const misfits = new Set<string>();

  /** The next claim has an offset in the new stream. If that doesn't fit either, it is wrong. */
  function mayBeReplaced(stream: string, { incarnation }: UrsulaError): boolean {
    const name = `${stream} ${incarnation}`;
    if (misfits.has(name)) return false;
    if (misfits.size === MISFITS_MAX) misfits.clear();
    misfits.add(name);
    return true;
  }

  /** Repeats an action that fails because of an outage. */
  async function persist(action: () => Promise<void>): Promise<void> {
    for (let pauseMs = 0;; pauseMs = Math.random() * PAUSE_MS_MAX) {
      try {
        await raceWithTimeout(pauseMs, [], signal);
        return await action();
      } catch (reason) {
        const { status, code } = Object(reason);
        if (signal.aborted || !isConnected || !TRANSIENT_ERRORS.test(`${status} ${code}`)) {
          throw reason;
        }
      }
    }
  }

  /** Tells the program why an event has failed. */
  function report(reason: unknown): void {
    const reported = (async () => await onError(reason))();
    // Some values can't even be printed.
    reported.catch(console.error).catch(() => {});
  }

  /** Tells the program, once, why events may be processed again and again. */
  function onSlow(claim: Claim): void {
    if (isSlow) return;
    isSlow = true;
    const ms = partOf(claim);
    report(
      new Error(
        `an answer of the server took ${Math.round(ms)} ms or more, a third of the lease: ` +
          "leases can end early, and events are then processed again. Set a longer leaseMs, or " +
          "find out why the server, the network or this program is so slow",
      ),
    );
  }

  const ask = () => {
    asked = wakes;
  };

  async function claimOne(): Promise<Claim | undefined> {
    isAsking = true;
    try {
      const restMs = restsUntilMs - Date.now();
      // The clock can jump.
      if (restMs > 0 && restMs <= REST_MS * 2 ** MISSES_MAX) {
        await raceWithTimeout(restMs, [], signal);
      }
      ask();
      // After the signal is aborted, the answer can still have events, which are then given back.
      const claim = await claimNext(connection, path, { ...options, signal: over.signal });
      if (!claim) {
        const ms = misses && REST_MS * 2 ** misses * (1 + Math.random()) / 2;
        restsUntilMs = Date.now() + ms;
        misses = Math.min(misses + 1, MISSES_MAX);
      }
      return claim;
    } finally {
      isAsking = false;
    }
  }

  /** Processes events until there are none. */
  async function drain(): Promise<void> {
    let claim = await claimOne();
    while (claim) {
      if (Date.now() - (claim.sentMs ?? 0) > partOf(claim)) onSlow(claim);
      if (claim.more_streams || asked !== wakes) start();
      misses = Math.max(0, misses - 1);
      restsUntilMs = 0;
      const { next, failure, isFault, refusal, isLast } = await processClaim(
        connection,
        `${path}/ack`,
        claim,
        handler,
        { ...options, signal },
        { over: over.signal, requestNext: ask, onSlow, mayBeReplaced },
      );
      if (isFault) report(failure?.reason);
      const problem = isFault ? refusal : failure;
      // Otherwise, another worker may have got the remaining events.
      if (problem && Object(problem.reason).code !== "FENCED") throw problem.reason;
      claim = next ?? (signal.aborted || isLast ? undefined : await claimOne());
    }
  }

  async function run(): Promise<void> {
    running++;
    do await persist(drain); while (asked !== wakes && !signal.aborted);
    running--;
  }

  function start(): void {
    if (running >= workersMax || signal.aborted) return;
    const worker = run().catch((reason) => stop.abort(reason)).finally(() => {
      workers.delete(worker);
    });
    workers.add(worker);
  }

  const forget = onAbort(options.signal, abort);
  if (options.signal?.aborted) abort();
  await persist(async () => {
    const subscription = await (await connection.send(path, { signal })).json();
    isConnected = true;
    // Without this setting, only one worker at a time gets events.
    if (subscription.concurrency) workersMax = concurrency;
    const stream = new Stream(connection, subscription.wake_stream ?? "");
    const listen = async () => {
      for await (const _ of stream.open({ from: "now", signal }).batches()) {
        wakes++;
        // One that asks starts others if there is more.
        if (!isAsking) start();
      }
      return true;
    };
    // The reason for stopping can have the same code.
    while (!await ignoreError(FORGOTTEN, listen()) && !signal.aborted);
  }).catch((reason) => stop.abort(reason));
  await Promise.all(workers);
  forget();
  cancelOver();
  if (signal.aborted && !options.signal?.aborted) throw signal.reason;
}
