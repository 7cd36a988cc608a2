import { BackgroundTask, backoffMs, type Clock, logFailure, type LogLine } from "../../io/mod.ts";
import { writeEndMarks } from "../../storage/backups/mod.ts";
import {
  beginLife,
  type ColdStore,
  continueLife,
  deleteHeartbeat,
  forgetLife,
  isIncomplete,
  type Life,
  LIVES_TIMING,
  type LivesTiming,
  readLives,
  writeHeartbeat,
} from "../../storage/cold/mod.ts";

/**
 * Number of retries per heartbeat interval (`showMs`) while this process can't announce itself
 * in the store, or while connected processes disagree on which life they belong to.
 */
const RETRIES_PER_SHOW = 60;
/**
 * Initial retry delay, which doubles each time. It is short because a process that dies before
 * all agree on a life looks like a process of another cluster.
 */
const RETRY_MS = 500;

/**
 * How long a process waits for connections before it begins a life. Other nodes may have one already,
 * or begin another one at the same time.
 */
const ALONE_MS_MAX = 30_000;
/**
 * How long connected nodes wait for the node with the lowest id to record a new life of the
 * cluster in the store. After that, any of them may do it.
 */
const FIRST_MS_MAX = 5_000;
/** How often a starting process checks whether other nodes have connected. */
const CONNECT_POLL_MS = 100;

/** Maximum number of lives that the data directory records. A crash loop begins many lives. */
const PAST_MAX = 100;

/** The connected nodes of a cluster. */
export interface ConnectedNodes {
  /** Whether at least half of the other nodes are connected. */
  readonly isMost: boolean;
  /** Whether this node has the lowest id of all. */
  readonly isFirst: boolean;
}

/** Options of {@linkcode Presence}. */
export interface PresenceOptions {
  /** A store that all nodes share. */
  readonly store: ColdStore;
  readonly formation: string;
  /** Id of this process. */
  readonly process: string;
  /** Ids of the connected processes, which belong to the same cluster. */
  readonly peers: () => readonly string[];
  /** Returns which other nodes are connected; undefined if the cluster has no other nodes. */
  readonly company?: (() => ConnectedNodes) | undefined;
  /** Durably records the ids of the cluster lives that used this node's data, oldest first. */
  readonly belongsTo: (lives: readonly string[]) => Promise<void>;
  /** Called each time this process has announced itself in the store. */
  readonly onShown?: () => Promise<void>;
  readonly timing?: LivesTiming | undefined;
}

/**
 * Announces this process and its life to the other users of a store; see `storage/cold/lives.ts`.
 * Connected processes agree on the oldest of their lives.
 */
export class Presence {
  readonly #options: PresenceOptions;
  #task: BackgroundTask | undefined;
  /** Ids of the cluster lives that have used this node's data, oldest first. */
  #past: readonly string[];
  /** Ids of the cluster lives that this process belonged to before it switched to another. */
  readonly #left = new Set<string>();
  /** The lives as they were last read. */
  #lives: readonly Life[] = [];
  /** The life in which this process last wrote its heartbeat. */
  #life: string | undefined;

  constructor(options: PresenceOptions, past: readonly string[]) {
    this.#options = options;
    this.#past = past;
  }

  /**
   * Announces this process once. Has to be repeated before `showMs` has passed.
   *
   * @param mayBegin whether to begin a life if the connected processes have none
   * @returns whether all connected processes are in the same life
   * @throws ColdError
   */
  async announce(signal?: AbortSignal, mayBegin = true): Promise<boolean> {
    const { store, formation, process } = this.#options;
    const lives = await this.#readLives(signal);
    const peers = this.#options.peers();
    const isIn = ({ processes }: Life, ids: readonly string[]) =>
      ids.some((id) => processes.has(id));
    const mine = lives.find((life) => isIn(life, [process]));
    const found = lives.find((life) => isIn(life, [process, ...peers]));
    if (found === undefined && !mayBegin) return false;
    const life = found?.id ?? process;
    // Garbage collection begins once it finds the heartbeat, and relies on these marks.
    if (this.#life === undefined) await writeEndMarks(store, formation, signal);
    await this.#join(life, lives, signal);
    if (found === undefined) await beginLife(store, formation, life, signal);
    await writeHeartbeat(store, formation, life, process, signal);
    this.#life = life;
    if (mine !== undefined && mine !== found) {
      // This process has switched to another life. If it began the old life, remove that entirely,
      // because the processes that joined it will switch, too.
      if (mine.id === process) await forgetLife(store, formation, mine.id, signal);
      else await deleteHeartbeat(store, formation, mine.id, process, signal);
    }
    await this.#forgetOld(lives, signal);
    return peers.every((peer) => found?.processes.has(peer));
  }

  /**
   * Announces this process regularly until it is stopped. Resolves after the first time, or after
   * `waitMsMax`, so that an unreachable store doesn't block the start.
   */
  async start(clock: Clock, log: LogLine, waitMsMax: number): Promise<void> {
    const first = Promise.withResolvers<void>();
    this.#task = this.#announcer(clock, log, first.resolve);
    this.#task.signal.addEventListener("abort", () => first.resolve());
    this.#task.hurry();
    const timer = clock.setTimer(waitMsMax, first.resolve);
    await first.promise;
    timer.cancel();
  }

  /** Stops writing the heartbeats that announce this process in the store. */
  async stop(): Promise<void> {
    await this.#task?.stop();
  }

  /** Stops writing heartbeats to the store, and deletes the last one. @throws ColdError */
  async end(): Promise<void> {
    await this.stop();
    const { store, formation, process } = this.#options;
    const lives = await readLives(store, formation);
    const mine = lives.find(({ processes }) => processes.has(process));
    if (mine !== undefined) await deleteHeartbeat(store, formation, mine.id, process);
  }

  /** Reads the lives. If their listing is incomplete, still shows clones that this process runs. */
  async #readLives(signal: AbortSignal | undefined): Promise<readonly Life[]> {
    const { store, formation, process } = this.#options;
    try {
      return this.#lives = await readLives(store, formation, signal, this.#lives);
    } catch (reason) {
      if (isIncomplete(reason) && this.#life !== undefined) {
        await writeHeartbeat(store, formation, this.#life, process, signal);
      }
      throw reason;
    }
  }

  /** @param shown called once the node's startup no longer has to wait for an announcement */
  #announcer(clock: Clock, log: LogLine, shown: () => void): BackgroundTask {
    const { showMs } = this.#options.timing ?? LIVES_TIMING;
    const { company, peers, onShown } = this.#options;
    const backoff = { minMs: RETRY_MS, maxMs: showMs / RETRIES_PER_SHOW };
    const startedMs = clock.monotonicMs();
    let aloneMs = startedMs;
    /** Consecutive announcements that failed, or that other processes disagreed with. */
    let unsettled = 0;
    const step = async (signal: AbortSignal): Promise<number | undefined> => {
      // Let the first node begin the life, and the others join it. If every process began its own
      // life, a process that dies early would look like a clone of the cluster.
      const { isMost, isFirst } = company?.() ?? { isMost: true, isFirst: true };
      const nowMs = clock.monotonicMs();
      if (!isMost) aloneMs = nowMs;
      const mayBegin = (isMost && (isFirst || nowMs - aloneMs >= FIRST_MS_MAX)) ||
        nowMs - startedMs >= ALONE_MS_MAX;
      if (!mayBegin && peers().length === 0) {
        shown();
        return CONNECT_POLL_MS;
      }
      unsettled++;
      if (await this.announce(signal, mayBegin) && isMost) unsettled = 0;
      await onShown?.();
      shown();
      return unsettled === 0 ? undefined : backoffMs(backoff, unsettled);
    };
    return new BackgroundTask({
      step,
      onError: logFailure(log, "cannot tell other users of the cold storage about this node"),
      repeat: { clock, everyMs: showMs, retryMs: () => backoffMs(backoff, Math.max(1, unsettled)) },
    });
  }

  /**
   * Stores the life before it is announced. Otherwise, this node would mistake it for another
   * user's after a restart.
   */
  async #join(life: string, lives: readonly Life[], signal?: AbortSignal): Promise<void> {
    const before = this.#past.at(-1);
    if (before === life) return;
    if (before !== undefined) this.#left.add(before);
    const { store, formation } = this.#options;
    for (const { id, seenMs, next } of lives) {
      const isKnown = (next.get(life) ?? -Infinity) > seenMs;
      if (id !== life && this.#left.has(id) && !isKnown) {
        await continueLife(store, formation, id, life, signal);
      }
    }
    const known = this.#past.filter((id) => id !== life && lives.some((other) => other.id === id));
    const past = [...known.slice(-PAST_MAX), life];
    await this.#options.belongsTo(past);
    this.#past = past;
  }

  /** Removes lives and processes that have not been seen for a long time. */
  async #forgetOld(lives: readonly Life[], signal: AbortSignal | undefined): Promise<void> {
    const { store, formation, process, timing = LIVES_TIMING } = this.#options;
    const isOld = (ms: number) => latestMs - ms > 2 * timing.rememberedMs;
    const latestMs =
      lives.find(({ processes }) => processes.has(process))?.processes.get(process) ??
        -Infinity;
    for (const { id, seenMs, processes } of lives) {
      if (isOld(seenMs)) {
        // mark: a copy of the cluster that has long been silent is forgotten
        await forgetLife(store, formation, id, signal);
        continue;
      }
      for (const [other, seenMs] of processes) {
        if (isOld(seenMs)) await deleteHeartbeat(store, formation, id, other, signal);
      }
    }
  }
}
