/**
 * The bodies with which a page has sent its questions, until their answers start. The log doesn't have
 * them, so a process that takes a queued question over needs them from the page.
 *
 * @module
 */

import { dueIn } from "../changes.ts";
import type { Conversation, Queued } from "../log.ts";
import type { Entry } from "./outbox.ts";
import type { SavedChanges } from "./saved.ts";
import { type ChangeRequest, parseJson } from "../wire.ts";

type Body = ChangeRequest["body"];

/** A `body` function can return another one for each try, and any try may be the stored one. */
const TRIES_MAX = 3;

/** Keeps them in memory, and in the tab for a reload. */
export class SentBodies {
  readonly #saved: SavedChanges;
  /** As JSON, because the app can change its objects. By the ids of the changes, the newest first. */
  readonly #texts = new Map<string, readonly string[]>();
  /** The orphaned questions for which a backend has seen this page's `body` option. */
  #offered: readonly string[] = [];

  constructor(saved: SavedChanges) {
    this.#saved = saved;
  }

  /** Call this before the request is sent, because a reload can come before its response. */
  add(id: string, body: Body): void {
    const text = JSON.stringify(body);
    if (text === "{}") return;
    const texts = [...new Set([text, ...this.#texts.get(id) ?? []])].slice(0, TRIES_MAX);
    this.#texts.set(id, texts);
    this.#saved.saveBodies(id, texts);
  }

  /** Adds what the tab has kept, once its user is known. Returns whether there was anything. */
  restore(): boolean {
    const saved = this.#saved.restoreBodies();
    for (const { change: { id }, bodies } of saved) {
      if (Array.isArray(bodies) && !this.#texts.has(id)) this.#texts.set(id, bodies);
    }
    return saved.length > 0;
  }

  /** Forgets the bodies of all questions that are neither queued nor on their way. */
  keepOnly(queue: readonly Queued[], entries: readonly Entry[]): void {
    for (const id of this.#texts.keys()) {
      if (queue.some((one) => one.id === id) || entries.some(({ change }) => change.id === id)) {
        continue;
      }
      this.#texts.delete(id);
      this.#saved.forgetBodies(id);
    }
  }

  /** Returns the body with which this page has last sent a question. */
  get(id: string): Body | undefined {
    const [text] = this.#texts.get(id) ?? [];
    return text === undefined ? undefined : bodyOf(text);
  }

  /** Returns the bodies of a sender's queued questions, beginning with the one that is due. */
  forCheck(chat: Conversation, sender: string | undefined): Body[] {
    const own = [dueIn(chat), ...chat.queue ?? []].flatMap((one) =>
      one?.bodyHash && one.sender === sender ? this.#texts.get(one.id) ?? [] : []
    );
    return [...new Set(own)].map(bodyOf);
  }

  /** Notes that a backend has responded to a check for this chat. */
  noteCheck({ queue = [] }: Conversation): void {
    this.#offered = queue.filter(({ isOrphaned }) => isOrphaned).map(({ id }) => id);
  }

  /** Whether a check can bring back an orphaned question of this page's sender. */
  mayRevive({ id, bodyHash }: Queued): boolean {
    return !bodyHash || this.#texts.has(id) || !this.#offered.includes(id);
  }
}

/** A tab's storage can be damaged. */
function bodyOf(text: string): Body {
  return Object(parseJson(text));
}
