/**
 * Keeps unsent edits with the user who has made them.
 *
 * The client does that for one write. But edits outlast their writes, which fail and are repeated,
 * and even their editor, which an app closes at a logout.
 *
 * @module
 */

import { type Access, platform } from "@ursula/client";

/** The user whose edits a provider sends. */
export class EditOwner {
  readonly #token: Access["token"];
  /** The latest token, or that of the edits that wait. */
  #owner: string | undefined;
  /** Whether edits wait, so that the user must not change. */
  #isBound = false;

  constructor({ token }: Access) {
    this.#token = token;
  }

  /** Whether the token function has named a user. */
  get isKnown(): boolean {
    return this.#owner !== undefined;
  }

  /** Asks who is logged in, unless edits wait for a known user. Never rejects. */
  async identify(): Promise<void> {
    const ask = this.#token;
    if (typeof ask !== "function" || (this.#isBound && this.isKnown)) return;
    this.#owner = undefined;
    try {
      const token = await ask();
      if (token) this.#owner ??= token;
    } catch {
      // The requests have the same problem, and report it.
    }
  }

  /** Call this when an edit has to wait. */
  bind(): void {
    this.#isBound = true;
  }

  /** Call this when all edits are stored. */
  release(): void {
    this.#isBound = false;
  }

  /**
   * Returns whether the unsent edits may go out with a token. The first one that is offered for new
   * edits is their author's.
   *
   * @param needsProof Only JWTs with a subject tell a renewal from another user. This refuses other
   * tokens once they change.
   */
  accepts(token: string | undefined, needsProof: boolean): boolean {
    const owner = this.#isBound ? this.#owner : undefined;
    this.bind();
    if (!token) return true;
    if (owner !== undefined) {
      if (platform.isOtherUser(owner, token)) return false;
      if (needsProof && platform.holderOf(owner) !== platform.holderOf(token)) return false;
    }
    this.#owner = token;
    return true;
  }
}
