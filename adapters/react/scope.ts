/**
 * Tells a hook when its client stands for another server or user. The time between two such changes
 * is a _scope_, and data never passes from one scope to the next.
 *
 * Another URL or fixed token shows at once. Another token function can mean another user, or only
 * that the program creates its client in each render, where a new scope would cause the next render
 * without end. So a function that has lasted for several renders ends its scope when it is replaced.
 * Other functions are called, and end it only if their token is another user's.
 *
 * @module
 */

import { type Access, platform } from "@ursula/client";
// @ts-types="@types/react"
import { useState } from "react";
import { identityOf } from "../identity.ts";
import { pause } from "../pause.ts";
import { useCommitEffect } from "./commit.ts";

type Token = Access["token"];

/** A token function may send a request, and a page can render many times a second. */
const CHECK_INTERVAL_MS = 1_000;

interface Scope {
  readonly id: number;
  /** The token with which the scope began. */
  readonly token: Token;
  /** The user of that token. Undefined if its function has failed. */
  user: Promise<string | undefined>;
}

/** Returns the id of the current scope. @param access undefined while the hook has no client */
export function useScope(access: Access | undefined): number {
  const [, setId] = useState(0);
  const [tracker] = useState(() => new ScopeTracker(setId));
  useCommitEffect(() => {
    if (access) tracker.commit(access);
  });
  return tracker.idFor(access);
}

class ScopeTracker {
  readonly #onChange: (id: number) => void;
  #scope: Scope = { id: 0, token: undefined, user: Promise.resolve(undefined) };
  #latest: Access | undefined;
  /** Whether the last two renders had the same token. */
  #isStable = false;
  /**
   * Whether each replacement of a stable function has proved to be another user. A function from
   * each render of a parent looks stable, too, and this lets it end only one scope.
   */
  #trustsReplacements = true;
  #isChecking = false;

  /** @param onChange called when a scope begins between two renders */
  constructor(onChange: (id: number) => void) {
    this.#onChange = onChange;
  }

  /** Has no side effects, because React can discard a render. */
  idFor(access: Access | undefined): number {
    return this.#scope.id + (access && this.#endsScope(access) ? 1 : 0);
  }

  commit(access: Access): void {
    const previous = this.#latest;
    // React's strict mode runs the effects of the first render twice.
    if (access === previous) return;
    const { token } = access;
    const id = this.idFor(access);
    this.#latest = access;
    this.#isStable = token === previous?.token;
    if (previous && id === this.#scope.id) {
      if (!this.#isStable && typeof token === "function") void this.#checkLatest();
      return;
    }
    if (previous && identityOf(previous) === identityOf(access)) {
      void this.#verifyReplacement(token);
    }
    this.#scope = { id, token, user: resolveUser(token) };
  }

  #endsScope(access: Access): boolean {
    if (!this.#latest) return false;
    if (identityOf(access) !== identityOf(this.#latest)) return true;
    const isReplaced = typeof access.token === "function" && access.token !== this.#latest.token;
    return isReplaced && this.#isStable && this.#trustsReplacements;
  }

  async #verifyReplacement(token: Token): Promise<void> {
    this.#trustsReplacements = false;
    this.#trustsReplacements = await otherUser(this.#scope, token) !== undefined;
  }

  async #checkLatest(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    let token: Token;
    while (token !== this.#latest?.token) {
      token = this.#latest?.token;
      const scope = this.#scope;
      const user = await otherUser(scope, token);
      if (user !== undefined && scope === this.#scope) {
        this.#scope = { id: scope.id + 1, token, user: Promise.resolve(user) };
        this.#onChange(this.#scope.id);
      }
      await pause(CHECK_INTERVAL_MS);
    }
    this.#isChecking = false;
  }
}

/** Returns the user of a token if it differs from that of the scope. */
async function otherUser(scope: Scope, token: Token): Promise<string | undefined> {
  const user = await resolveUser(token);
  if (user === undefined) return undefined;
  if (await scope.user === undefined) scope.user = resolveUser(scope.token);
  if (user === await scope.user) return undefined;
  // A token that differs with each call says nothing about its user.
  return user === await resolveUser(token) ? user : undefined;
}

async function resolveUser(token: Token): Promise<string | undefined> {
  let current: string | null | undefined;
  try {
    current = typeof token === "function" ? await token() : token;
  } catch {
    // The hook's reader calls the same function, and reports its error.
    return undefined;
  }
  return platform.holderOf(current ?? "");
}
