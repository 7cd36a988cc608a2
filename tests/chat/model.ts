/**
 * A simple model of a conversation: a list of questions, each with the answers that may follow it.
 *
 * An answer is a text of words, the states of tools such as `[output-denied]`, and at its end
 * `(stopped)`, `(failed)`, `(interrupted)`, or `…` while it runs.
 *
 * @module
 */

import type { Plan } from "./provider.ts";

/** The end of an answer that is running. */
export const RUNNING = "…";
/** The end of an answer that waits for the user. */
export const WAITING = "[approval-requested]";
/** The end of a message that is stored, and waits for its turn. */
export const QUEUED = "{queued}";
/** The end of a message that isn't stored yet. */
export const PENDING = "{pending}";

/** A question and its answer. */
export class Turn {
  readonly question: string;
  /** What pages may show in the end. A fault adds more, and what a page shows removes the others. */
  answers: string[] = [];
  /** The messages that the backend has added after the answer. */
  reminders: readonly string[] = [];
  /** Whether the provider rejects the newest attempt for its content. */
  isRejected = false;
  /** If the newest attempt sends a rejected message again: the answer before it has any output. */
  #resentAt: string | undefined;
  /** How far the answer may have come if it ends early. Empty when it is known to have ended. */
  #stages: string[] = [];
  /** All stages of its newest attempt, also those that a page has already passed. */
  #begun: string[] = [];
  /** The answer after a slow model is released. */
  #whole = "";

  constructor(question: string) {
    this.question = question;
  }

  /** The answer, after a page has shown it. */
  get answer(): string {
    return this.answers[0] ?? "";
  }

  /**
   * The model is asked.
   *
   * @param kept what the answer begins with
   * @param early what it is if it ends even before that
   */
  begin(plans: readonly Plan[], kept = "", early: readonly string[] = []): void {
    const omitted = this.omittedWith(this.answer);
    // Regenerating removes a rejected tool result.
    this.#resentAt = omitted === this.question || (omitted && kept) ? kept : undefined;
    this.isRejected = plans.at(-1)?.kind === "refuses";
    this.#stages = [...early, kept];
    for (const { kind, words } of plans) {
      if (kind === "refund" || kind === "localTime") {
        const cut = kind === "refund" ? ["[output-error]", "[output-denied]"] : ["[output-error]"];
        this.#stages.push(...cut.map((state) => join(kept, state)));
        kept = join(kept, kind === "refund" ? WAITING : "[output-available]");
        if (kind === "localTime") this.#stages.push(kept);
        this.answers = [kept];
        continue;
      }
      const stages = [kept, ...words.map((_, at) => join(kept, ...words.slice(0, at + 1)))];
      this.#stages.push(...stages);
      this.#whole = stages.at(-1) ?? "";
      this.answers = {
        answers: [this.#whole],
        slow: [join(stages.at(-2) ?? "", RUNNING)],
        refuses: [join(kept, "(failed)")],
        // A reset loses what the backend hasn't read yet.
        breaks: stages.map((stage) => join(stage, "(failed)")),
        ends: ["(failed)", "(interrupted)"].map((ending) => join(this.#whole, ending)),
      }[kind];
    }
    this.#begun = [...this.#stages];
  }

  /** Returns the line that the model no longer gets, in whole or in part, if the answer is this. */
  omittedWith(answer: string): string | undefined {
    const hasNoOutput = answer.endsWith(")") && answer.replace(/ ?\(\w+\)$/, "") === this.#resentAt;
    if (!hasNoOutput && !(this.isRejected && answer.endsWith("(failed)"))) return;
    return answer.includes("[") ? answer : this.question;
  }

  /** A page has shown this. */
  observe(answer: string): void {
    this.answers = [answer];
    if (!answer.endsWith(RUNNING)) this.#stages = [];
    // What a page has shown is never lost.
    this.#stages = this.#stages.filter((stage) => stage.startsWith(answer.slice(0, -2)));
  }

  /** Returns this turn as a backup would restore it: no model writes there any more. */
  restored(): Turn {
    const turn = new Turn(this.question);
    turn.answers = [...this.answers];
    turn.reminders = this.reminders;
    turn.isRejected = this.isRejected;
    turn.#resentAt = this.#resentAt;
    if (!this.answer.endsWith(RUNNING)) return turn;
    // The chat and the stream of its answer aren't restored at the same moment.
    turn.answers = this.#begun.filter((stage) => stage !== this.#whole).map((stage) =>
      join(stage, "(interrupted)")
    );
    return turn;
  }

  release(): void {
    this.answers = this.answers.map((answer) => answer.endsWith(RUNNING) ? this.#whole : answer);
  }

  stop(): void {
    this.#stages = this.#stages.filter((stage) => stage !== this.#whole);
    this.answers = this.answers.filter((answer) => !answer.endsWith(RUNNING));
    this.answers.push(...this.#stages.map((stage) => join(stage, "(stopped)")));
  }

  /** The backend has ended. The answer may also have ended before, or begin only afterwards. */
  interrupt(): void {
    this.answers.push(...this.#stages.map((stage) => join(stage, "(interrupted)")));
  }
}

/** Whether messages are queued behind this answer. */
export function isOpen(answer: string): boolean {
  return answer.endsWith(RUNNING) || answer.endsWith(WAITING);
}

/** Joins the parts of an answer. */
export function join(...parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join(" ");
}
