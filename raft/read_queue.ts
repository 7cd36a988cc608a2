import type { MemberId } from "./types.ts";

/** The result of {@linkcode Raft.readIndex}. */
export interface ReadIndexResult {
  /** As passed to `readIndex`. */
  readonly context: number;
  /**
   * The read can be served once everything up to here is applied. Undefined if the leader has
   * changed before it could answer. Then ask again.
   */
  readonly index: number | undefined;
}

/** `from` is the follower that asked. Undefined means this member's caller with its `context`. */
interface Question {
  readonly from: MemberId | undefined;
  readonly context: number;
}

/** Questions that the same round of heartbeats answers. */
interface Round {
  readonly round: number;
  readonly index: number;
  readonly questions: readonly Question[];
}

/** Sends a result to the follower that asked. */
export type ReplyToFollower = (to: MemberId, id: number, index: number) => void;

/** Questions for a read index (dissertation §6.4), of leaders and followers. */
export class ReadQueue {
  /** Leader: questions that need a round, and are not in one yet. */
  asked: Question[] = [];
  /** Leader: rounds without a result, ascending. */
  #rounds: Round[] = [];
  /** Results to take. */
  results: ReadIndexResult[] = [];

  /** The last round that was sent, in any term. */
  round = 0;

  /** Follower: questions of its own caller that the leader doesn't have yet. */
  #unsent: number[] = [];
  /** Follower: questions to the leader without a result, with ascending ids. */
  #sent: { readonly id: number; readonly contexts: readonly number[] }[] = [];
  #nextId: number;
  /** Follower: when to ask again, because question or answer may be lost. */
  resendDueMs = Infinity;

  /** @param firstId must differ after each start, so that no reply to an earlier question fits */
  constructor(firstId: number) {
    this.#nextId = firstId;
  }

  /** Whether a leader has sent questions that have no result. */
  get asking(): boolean {
    return this.#rounds.length > 0;
  }

  /** Whether a follower has questions to send. */
  get unsent(): boolean {
    return this.#unsent.length > 0;
  }

  take(): ReadIndexResult[] {
    if (this.results.length === 0) return this.results;
    const results = this.results;
    this.results = [];
    return results;
  }

  /** Answers this member's own caller. */
  resolve(context: number, index: number | undefined): void {
    this.results.push({ context, index });
  }

  /** Leader: adds a question to the next round. */
  ask(from: MemberId | undefined, context: number): void {
    this.asked.push({ from, context });
  }

  /**
   * Leader: starts a round, which answers all questions so far with `index`. If `index` is
   * undefined because it isn't known yet, they wait for the next round. Returns the number of the
   * round.
   */
  startRound(index: number | undefined): number {
    this.round++;
    if (index !== undefined && this.asked.length > 0) {
      this.#rounds.push({ round: this.round, index, questions: this.asked });
      this.asked = [];
    }
    return this.round;
  }

  /** Leader: a majority has answered `round`. */
  confirm(round: number, replyToFollower: ReplyToFollower): void {
    let done = 0;
    for (const { round: asked, index, questions } of this.#rounds) {
      if (asked > round) break;
      this.#resolveAll(questions, index, replyToFollower);
      done++;
    }
    if (done > 0) this.#rounds.splice(0, done);
  }

  /** Leader: answers all questions that are not in a round yet. */
  resolveAsked(index: number, replyToFollower: ReplyToFollower): void {
    const questions = this.asked;
    this.asked = [];
    this.#resolveAll(questions, index, replyToFollower);
  }

  #resolveAll(
    questions: readonly Question[],
    index: number,
    replyToFollower: ReplyToFollower,
  ): void {
    for (const { from, context } of questions) {
      if (from === undefined) this.resolve(context, index);
      else replyToFollower(from, context, index);
    }
  }

  /** Leader: another member leads now. Followers notice this themselves. */
  refuseAsked(): void {
    for (const { questions } of this.#rounds) this.#refuse(questions);
    this.#refuse(this.asked);
    this.#rounds = [];
    this.asked = [];
  }

  #refuse(questions: readonly Question[]): void {
    for (const { from, context } of questions) {
      if (from === undefined) this.resolve(context, undefined);
    }
  }

  /** Follower: sends the question with the next `Ready`. */
  forward(context: number): void {
    this.#unsent.push(context);
  }

  /** Follower: marks all new questions as sent. Returns their common id. */
  sendForwarded(resendDueMs: number): number {
    const id = this.#nextId++;
    this.#sent.push({ id, contexts: this.#unsent });
    this.#unsent = [];
    this.resendDueMs = Math.min(this.resendDueMs, resendDueMs);
    return id;
  }

  /** Follower: asks again with the newest id. Its result is good for older ones, too. */
  resend(resendDueMs: number): number | undefined {
    const newest = this.#sent[this.#sent.length - 1];
    this.resendDueMs = newest === undefined ? Infinity : resendDueMs;
    return newest?.id;
  }

  /** Follower: the leader has answered `id`. */
  resolveForwarded(id: number, index: number): void {
    const newest = this.#sent[this.#sent.length - 1];
    if (newest === undefined || id > newest.id) return;
    let done = 0;
    for (const sent of this.#sent) {
      if (sent.id > id) break;
      for (const context of sent.contexts) this.resolve(context, index);
      done++;
    }
    if (done > 0) this.#sent.splice(0, done);
    if (this.#sent.length === 0) this.resendDueMs = Infinity;
  }

  /** Follower: the leader has changed. */
  refuseForwarded(): void {
    for (const { contexts } of this.#sent) {
      for (const context of contexts) this.resolve(context, undefined);
    }
    for (const context of this.#unsent) this.resolve(context, undefined);
    this.#sent = [];
    this.#unsent = [];
    this.resendDueMs = Infinity;
  }
}
