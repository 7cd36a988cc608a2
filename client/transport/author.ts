/**
 * Decides for whom a write waits while the token function has no valid token.
 *
 * A logout looks like such trouble. So a write only waits for the user whose token has last worked,
 * and fails if the function comes back with another one. Only JWTs with a `sub` tell users apart.
 *
 * @module
 */

import { UrsulaError } from "../errors.ts";
import { isOtherUser } from "../users.ts";

/** Where a token that the server has accepted is noted. It is never sent from here. */
export interface TokenRecord {
  acceptedToken?: string | undefined;
}

/** What a client knows about the tokens of its function. */
export interface ClientTokens extends TokenRecord {
  /** The function's latest answer, unless it had no token or threw. Only a goodbye reuses it. */
  latestToken?: string | undefined;
}

/** See `StreamOptions.acceptsToken`. */
export type TokenCheck = (token: string | undefined) => boolean;

/** Sends the requests of one write, or of several writes in turn. */
export class Author {
  /** Since a write had to wait, the token whose user it belongs to. */
  boundToken: string | undefined;
  /** How long the write has already waited for a token behind others. */
  queuedMs = 0;
  /** Whether the server has accepted no token since a write began to wait. */
  isWaiting = false;
  /** Called when that becomes true. */
  onWaiting: (() => void) | undefined;
  /** The program's own rule for the tokens of these writes. */
  acceptsToken: TokenCheck | undefined;
  readonly #client: TokenRecord;
  readonly #stream: TokenRecord;

  /** @param stream counts before `client`, because a backend's client can have many users */
  constructor(client: TokenRecord, stream: TokenRecord = {}) {
    this.#client = client;
    this.#stream = stream;
  }

  /** The token that has last worked, if any has. */
  get acceptedToken(): string | undefined {
    return this.#stream.acceptedToken ?? this.#client.acceptedToken;
  }

  /** Ends the wait. */
  noteAccepted(token: string): void {
    this.#stream.acceptedToken = token;
    this.boundToken = undefined;
    this.queuedMs = 0;
    this.isWaiting = false;
  }

  /**
   * Lets the write wait, unless it has no token that has worked before.
   *
   * @param rejected the token that got 401, if there was one
   * @returns whether it waits
   */
  wait(rejected: string | undefined): boolean {
    const { acceptedToken, isWaiting } = this;
    if (acceptedToken === undefined || isOtherUser(acceptedToken, rejected)) return false;
    this.boundToken ??= acceptedToken;
    this.isWaiting = true;
    if (!isWaiting) this.onWaiting?.();
    return true;
  }
}

/** Creates the error of a write that would have been sent for the next user. @param cause why it waited */
export function userChangeError(cause: unknown): UrsulaError {
  const message = "the user has changed while a write waited for a token";
  return new UrsulaError("unauthorized", message, { cause });
}
