import type { Group } from "../../group/mod.ts";
import { BackgroundTask, type Clock, logFailure, type LogLine } from "../../io/mod.ts";
import type { LaterFacts, Shard } from "../../shard/mod.ts";
import type { MessageId, WaitingMessage } from "../../stream/mod.ts";

/** How often to look at the first message of each group. */
const CHECK_MS = 100;

/** While messages are due, there is a step this often. Other work goes on in between. */
const BUSY_MS = 5;

/** A step delivers at most this much in all groups together, which takes a few milliseconds. */
const STEP_MESSAGES_MAX = 500;
const STEP_BYTES_MAX = 256 * 1024;

/** The clock also jumps when a node starts. Messages that were due this long before still count. */
const RESTART_MS = 60_000;

/** A longer jump is more likely a wrong clock than the time that a node was off or idle. */
const OFF_MS_MAX = 31 * 24 * 3_600_000;

/** Proposes to deliver the messages that are due, in the groups that this shard leads. */
export class DeliveryDriver {
  readonly #shard: Pick<Shard, "propose">;
  readonly #clock: Clock;
  readonly #task: BackgroundTask;
  /** In the order of their next turns. */
  #groups: readonly Group[];
  /** Groups with a command in progress. */
  readonly #busy = new Set<Group>();
  /** The last entry that each group has applied while it trusted the clock. */
  readonly #trusted: Map<Group, number>;
  #delivered = 0;

  constructor(shard: Pick<Shard, "groups" | "group" | "propose">, clock: Clock, log: LogLine) {
    this.#shard = shard;
    this.#clock = clock;
    this.#groups = Array.from(shard.groups, (id) => shard.group(id));
    this.#trusted = new Map(this.#groups.map((group) => [group, group.state.index]));
    this.#task = new BackgroundTask({
      step: () => this.#step(),
      onError: logFailure(log, "cannot deliver messages for later", "error"),
      repeat: { clock, everyMs: CHECK_MS },
    }).start();
  }

  /** Starts nothing new. */
  stop(): void {
    void this.#task.stop();
  }

  /** Counts the groups that this node leads, so that all nodes together count each message once. */
  facts(): LaterFacts {
    const facts = { waiting: 0, held: 0, overdueMs: 0, delivered: this.#delivered };
    const nowMs = this.#clock.monotonicMs();
    for (const { leads, state: { waiting: { scheduled, held } }, time } of this.#groups) {
      if (!leads) continue;
      facts.waiting += scheduled.size + held.size;
      facts.held += held.size;
      const overdueMs = Math.floor(time.wallDate(nowMs) - (scheduled.first?.atMs ?? Infinity));
      facts.overdueMs = Math.max(facts.overdueMs, overdueMs);
    }
    return facts;
  }

  #step(): number {
    const groups = this.#groups, nowMs = this.#clock.monotonicMs();
    const room = { messages: STEP_MESSAGES_MAX, bytes: STEP_BYTES_MAX };
    for (const [at, group] of groups.entries()) {
      if (group.state.waiting.scheduled.size === 0) continue;
      if (group.time.jumpedTo() === undefined) this.#trusted.set(group, group.state.index);
      if (!group.leads || !group.ready || this.#busy.has(group)) continue;
      const messages: MessageId[] = [];
      for (const { atMs, index, data } of this.#due(group, nowMs)) {
        messages.push({ atMs, index });
        room.bytes -= data.length;
        if (--room.messages === 0 || room.bytes <= 0) break;
      }
      if (messages.length > 0) this.#deliver(group, messages);
      if (room.messages > 0 && room.bytes > 0) continue;
      this.#groups = [...groups.slice(at + 1), ...groups.slice(0, at + 1)];
      break;
    }
    return this.#busy.size > 0 ? BUSY_MS : CHECK_MS;
  }

  /**
   * Yields the messages whose time has come. After the clock has jumped far ahead, those whose time it
   * has skipped wait until it is trusted. The others don't, or every start after an idle hour would
   * hold them up.
   */
  *#due(group: Group, nowMs: number): Generator<WaitingMessage, void, void> {
    const { time, state: { waiting: { scheduled } } } = group;
    const dateMs = time.date(nowMs), jumpedMs = time.jumpedTo();
    for (const message of scheduled.from(() => false)) {
      if (message.atMs > dateMs) break;
      yield message;
    }
    if (jumpedMs === undefined) return;
    const wallMs = time.wallDate(nowMs), fromMs = Math.max(dateMs, jumpedMs - RESTART_MS);
    const newerThan = wallMs - dateMs > OFF_MS_MAX ? this.#trusted.get(group) ?? 0 : 0;
    for (const message of scheduled.from(({ atMs }) => atMs <= fromMs)) {
      if (message.atMs > wallMs) break;
      if (message.index > newerThan) yield message;
    }
  }

  /** If this fails, for example for lack of memory, the messages are still due at the next step. */
  #deliver(group: Group, messages: readonly MessageId[]): void {
    this.#busy.add(group);
    this.#shard.propose(group.id, { type: "deliver", messages }, (result) => {
      this.#busy.delete(group);
      if ("ok" in result) this.#delivered += messages.length;
    });
  }
}
