/**
 * What pages may show for a chat: its turns and reminders, without those that have expired.
 *
 * @module
 */

import { isOpen, join, QUEUED, RUNNING, type Turn } from "./model.ts";

export class Conversation {
  turns: readonly Turn[] = [];
  /** How many of the first messages retention has deleted. */
  expired = 0;
  /** What the list may call it. */
  titles: readonly string[] = [];
  /** Whether a backend has ended without a grace period since a page was last right. */
  isInterrupted = false;
  /** The reminders that were queued behind a running answer when a click replaced that. */
  #carried: readonly string[] = [];

  /** For each message, including expired ones, what a page may show. */
  get lines(): string[][] {
    return this.turns.flatMap((turn) => [
      [turn.question],
      turn.answers,
      ...turn.reminders.map((text) => [text, join(text, QUEUED)]),
    ]);
  }

  /** Returns the index of a turn's question in `lines`. */
  positionOf(turn: Turn): number {
    return this.lines.findIndex(([line]) => line === turn.question);
  }

  /** For an edit or a regeneration: removes all turns from this index on. Queued reminders stay, and those of a regenerated last answer. */
  replace(at: number, turn: Turn): void {
    const last = this.turns.at(-1);
    if (turn === last) return;
    this.#carried = last?.answer.endsWith(RUNNING) ? last.reminders : [];
    turn.reminders = last && isOpen(last.answer) ? last.reminders : [];
    this.turns = [...this.turns.slice(0, at), turn];
  }

  interrupt(): void {
    this.isInterrupted = true;
    for (const turn of this.turns) turn.interrupt();
  }

  /** Returns the answer of each turn, or undefined if no page may show these lines. */
  match(shown: readonly string[]): string[] | undefined {
    const allowed = this.lines.filter(([line = ""]) => !this.#isRemoved(line, shown));
    // A tab keeps expired messages until it loads the chat again.
    const missing = allowed.length - shown.length;
    if (missing < 0 || missing > this.expired) return;
    if (!shown.every((line, at) => allowed[missing + at]?.includes(line))) return;
    const open = shown.findIndex(isOpen);
    if (shown.some((line, at) => line.endsWith(QUEUED) !== (open >= 0 && at > open))) return;
    return this.turns.map((turn) => shown[this.positionOf(turn) + 1 - missing] ?? turn.answer);
  }

  /** A page has shown these lines, which match. */
  observe(shown: readonly string[]): void {
    this.match(shown)?.forEach((answer, at) => this.turns[at]?.observe(answer));
    for (const turn of this.turns) {
      turn.reminders = turn.reminders.filter((text) => !this.#isRemoved(text, shown));
    }
    this.#carried = [];
    this.isInterrupted = false;
  }

  /** Returns this conversation as a backup would restore it. */
  restored(): Conversation {
    const { expired, titles } = this;
    const turns = this.turns.map((turn) => turn.restored());
    return Object.assign(new Conversation(), { turns, expired, titles });
  }

  /** If the answer was interrupted before the click arrived, its reminders had left the queue. */
  #isRemoved(text: string, shown: readonly string[]): boolean {
    return this.isInterrupted && this.#carried.includes(text) &&
      !shown.some((line) => line.startsWith(text));
  }
}
