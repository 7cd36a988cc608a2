/**
 * Keeps unsent changes, so that a reload loses none. Each has an owner, so that the next user neither
 * sees nor sends it.
 *
 * A tab sends its own changes again by itself. The app's `storage` outlasts the tab and is shared with
 * others, so its messages may be old or on their way. They are only shown.
 *
 * The first token after a change names its author. If an outage comes first, the change belongs to the
 * tab's last user, or else to the only user of the app's storage. Without either, only its tab can
 * claim it. If a reload comes first, a new user may have written it, so any user but the last one is
 * shown the message, and decides whether to send it.
 *
 * @module
 */

import type { Access } from "@ursula/client";
import { ownerOf, SUBJECT } from "../../identity.ts";
import type { Entry } from "./outbox.ts";
import { type ChatStorage, LastingStore, type Saved, TabStore } from "./saved_stores.ts";

/** How much is kept of each text if a message doesn't fit. */
const TEXT_LENGTHS = [100_000, 1_000];
/** Added to a chat's name for the tab's list of sent bodies. The id of a chat can't end like this. */
const BODIES = "?bodies";
/** The same for the ids of the tab's messages in the app's storage whose author is unknown. */
const UNCLAIMED = "?unclaimed";
/** The owner of a message whose author is unknown, and the user of a storage that has had several. */
const NOBODY = "nobody";
const INCOMPLETE =
  "Your message was not sent, and was too large to keep through a reload. Add its files or long text again.";
const UNSENT = "Your message was not sent.";
const UNSENT_EDIT = "Your edit was not sent.";
const NOT_KEPT = "The chat's `storage` is full or failing, so an unsent message may be lost.";

/** The ids of unsent messages that a reload would damage. */
const atRisk = new Set<string>();
/** The storages that chats have used since the program started. */
const usedStorages = new Set<ChatStorage>();
/** How often {@linkcode clearUnsentMessages} was called, and the running chats that it must tell. */
let logouts = 0;
const logoutListeners = new Set<() => void>();

/**
 * Removes the unsent messages of all chats from this tab and from a storage, and stops sending them.
 * Call it when a user logs out.
 *
 * @param storage the `storage` option of your chats
 */
export function clearUnsentMessages(storage: ChatStorage | undefined): void;
/**
 * Removes them from this tab, and from each `storage` that a chat has used since the program started.
 * This overload can be used as an event listener.
 */
export function clearUnsentMessages(): void;
export function clearUnsentMessages(storage?: ChatStorage): void {
  TabStore.current()?.clear();
  for (const id of atRisk) setAtRisk(id, false);
  const storages = storage?.removeItem ? [storage] : usedStorages;
  for (const one of storages) new LastingStore(one).clear();
  logouts++;
  for (const listener of [...logoutListeners]) listener();
}

/** Returns an id that lasts until the tab is closed or its user logs out, unless there is no storage. */
export function tabId(): string | undefined {
  return TabStore.current()?.id();
}

/** The saved changes of one chat and user. */
export class SavedChanges {
  readonly #stream: string;
  /** The names under which the tab has anything of this chat. */
  readonly #lists: readonly string[];
  readonly #tab = TabStore.current();
  readonly #storage: ChatStorage | undefined;
  readonly #lasting: LastingStore | undefined;
  #owner: string | undefined;
  /** The presumed authors of the unsent changes, by their ids. */
  readonly #authors = new Map<string, string | undefined>();
  /** The ids of the changes whose author the next token names. */
  readonly #undecided = new Set<string>();
  #seenLogouts = logouts;

  /** @throws {TypeError} if `storage` isn't like `localStorage` */
  constructor(stream: string, storage?: ChatStorage) {
    this.#stream = stream;
    this.#lists = [stream, stream + BODIES, stream + UNCLAIMED];
    this.#storage = storage;
    this.#lasting = storage ? new LastingStore(storage) : undefined;
  }

  /** Whether the tab has no changes to send again. */
  get isEmpty(): boolean {
    return !this.#tab?.read(this.#stream).length;
  }

  /** Whether the tab has the bodies of questions that may be queued. */
  get hasBodies(): boolean {
    return !!this.#tab?.read(this.#stream + BODIES).length;
  }

  /** Calls `drop` for each logout until `signal` aborts, and now if there was one before. */
  watchLogouts(drop: () => void, signal: AbortSignal): void {
    const listener = (): void => {
      if (this.#seenLogouts === logouts) return;
      this.#seenLogouts = logouts;
      drop();
    };
    logoutListeners.add(listener);
    signal.addEventListener("abort", () => logoutListeners.delete(listener));
    listener();
  }

  /** Returns what this user has left. @throws as the token function */
  async restore({ token }: Access): Promise<Entry[]> {
    if (!this.#tab && !this.#lasting) return [];
    if (this.#storage) usedStorages.add(this.#storage);
    const current = typeof token === "function" ? await token() : token;
    const owner = ownerOf(current ?? undefined);
    // The user may be back in a moment, and must not lose anything. But a function for a server
    // without tokens may always return an empty one.
    const isAnonymous = current === "" && !this.#hasOtherOwner(owner);
    if (typeof token === "function" && !current && !isAnonymous) {
      throw new Error("the token function has returned no token");
    }
    this.#owner = owner;
    if (current) this.#noteUser(owner);
    this.#nameAuthor(owner);
    // Other users' messages stay in the app's storage, because their tabs can still be open.
    if (this.#tab) this.#dropOthers(this.#tab, owner);
    const lasting = this.#claimLasting(owner, token === undefined), own = this.#claim(owner);
    for (const { change: { id } } of own) if (!this.#authors.has(id)) this.#authors.set(id, owner);
    return [
      ...lasting.map(unsentEntryOf),
      ...own.map((saved) => saved.isHeld ? unsentEntryOf(saved) : entryOf(saved)),
    ];
  }

  /** Notes the token with which a change is about to be sent. An empty one names nobody. */
  noteToken(token: string): void {
    if (!token) return;
    const owner = ownerOf(token);
    if (owner !== this.#owner) this.#noteUser(owner);
    this.#owner = owner;
    this.#nameAuthor(owner);
  }

  /** Notes that the token or the backend is out of reach. The next token may be another user's. */
  noteOutage(): void {
    for (const id of this.#undecided) {
      // Without a subject, the same user may come back with another token.
      if (this.#authors.get(id)?.startsWith(SUBJECT)) this.#undecided.delete(id);
    }
    for (const saved of this.#tab?.read(this.#stream) ?? []) {
      const { change: { id }, owner, lastUser } = saved;
      if (owner || !this.#authors.has(id)) continue;
      if (lastUser?.startsWith(SUBJECT)) this.#tab?.put(this.#stream, ownedBy(lastUser, saved));
      else if (!lastUser) this.#tab?.put(this.#stream, { ...saved, lastUser: NOBODY });
    }
  }

  /** Call this when a change is refused, so that it isn't attributed to the next user who logs in. */
  noteRefusal({ change }: Entry): void {
    this.#undecided.delete(change.id);
  }

  /** Whether a change is certainly not from the user of this token, or else of the tab. */
  isOthers({ change }: Entry, token: string | undefined): boolean {
    const user = token ? ownerOf(token) : this.#tab?.user();
    return !this.#undecided.has(change.id) && areOtherUsers(this.#authors.get(change.id), user);
  }

  /** If a message doesn't fit, this keeps its text, and the browser asks before it leaves the page. */
  save({ change, body }: Entry): void {
    // A stop or a response to a tool can't be shown as unsent.
    const store = "message" in change ? this.#lasting ?? this.#tab : this.#tab;
    const owner = this.#owner ??
      (store && store === this.#lasting ? this.#provisionalOwner(change.id) : undefined);
    const lastUser = owner ? undefined : this.#tab?.user();
    this.#authors.set(change.id, owner ?? lastUser);
    this.#undecided.add(change.id);
    if (!store || store.put(this.#stream, { change, body, owner, lastUser })) return;
    if (!("message" in change)) return;
    setAtRisk(change.id, true);
    if (this.#lasting) console.warn(NOT_KEPT);
    const { id, role, parts } = change.message;
    const typed = parts.map((part) => part.type === "text" ? part.text : "").join("");
    for (const length of TEXT_LENGTHS) {
      // Half an emoji would be invalid text. React Native has no `Intl.Segmenter`.
      const text = typed.slice(0, length).replace(/[\ud800-\udbff]$/, "");
      const message = { id, role, parts: [{ type: "text" as const, text }] };
      const shortened = { change: { ...change, message }, owner, lastUser, isIncomplete: true };
      if (store.put(this.#stream, shortened)) return;
    }
  }

  forget({ change }: Entry): void {
    this.#tab?.remove(this.#stream, change.id);
    if ("message" in change && this.#lasting) {
      this.#lasting.remove(this.#stream, change.id);
      this.#tab?.remove(this.#stream + UNCLAIMED, change.id);
    }
    this.#authors.delete(change.id);
    this.#undecided.delete(change.id);
    setAtRisk(change.id, false);
  }

  /** Keeps the bodies of a question for its checks. They never go to the app's lasting storage. */
  saveBodies(id: string, bodies: readonly string[]): void {
    const change = { type: "check", id, seen: "" } as const;
    const owner = this.#owner, lastUser = owner ? undefined : this.#tab?.user();
    this.#tab?.put(this.#stream + BODIES, { change, bodies, owner, lastUser });
  }

  /** Returns the bodies of the user that {@linkcode restore} has found. */
  restoreBodies(): Saved[] {
    if (this.#owner === undefined) return [];
    return this.#claim(this.#owner, this.#stream + BODIES);
  }

  forgetBodies(id: string): void {
    this.#tab?.remove(this.#stream + BODIES, id);
  }

  /** Deletes the changes that can't be told from another user's. With `all`, also the tab's others. */
  forgetAll(which: "all" | "unowned"): void {
    for (const store of [this.#tab, this.#lasting]) {
      const keepsOwned = which === "unowned" || store === this.#lasting;
      for (const list of this.#lists) {
        for (const { change, owner } of store?.read(list) ?? []) {
          if (!owner || owner === NOBODY || !keepsOwned) store?.remove(list, change.id);
        }
      }
    }
  }

  #hasOtherOwner(owner: string): boolean {
    const all = [this.#tab, this.#lasting].flatMap((store) =>
      this.#lists.flatMap((list) => store?.read(list) ?? [])
    );
    return all.some(({ lastUser = NOBODY, owner: other = lastUser }) =>
      other !== NOBODY && other !== owner
    );
  }

  #noteUser(owner: string): void {
    this.#tab?.setUser(owner);
    if (!this.#lasting) return;
    const known = this.#lasting.user();
    const user = (known ?? owner) === owner ? owner : NOBODY;
    if (user !== known) this.#lasting.setUser(user);
  }

  /** Gives the undecided changes to this user. */
  #nameAuthor(owner: string): void {
    if (this.#undecided.size === 0) return;
    for (const store of [this.#tab, this.#lasting]) {
      for (const saved of store?.read(this.#stream) ?? []) {
        if (!this.#undecided.has(saved.change.id) || saved.owner === owner) continue;
        store?.put(this.#stream, ownedBy(owner, saved));
      }
    }
    for (const id of this.#undecided) this.#authors.set(id, owner);
    this.#undecided.clear();
  }

  /** Returns the owner of a message for the app's storage while the user is unknown. */
  #provisionalOwner(id: string): string {
    const owner = this.#tab?.user() ?? this.#lasting?.user() ?? NOBODY;
    // Without a subject, the same user may come back with another token.
    if (!owner.startsWith(SUBJECT)) {
      this.#tab?.put(this.#stream + UNCLAIMED, { change: { type: "check", id, seen: "" } });
    }
    return owner;
  }

  /** Returns a user's messages in the app's storage, with the unclaimed ones of this tab. */
  #claimLasting(owner: string, hasNoTokens: boolean): Saved[] {
    const list = this.#stream + UNCLAIMED, ids = new Set<string>();
    for (const { change: { id } } of this.#tab?.read(list) ?? []) {
      ids.add(id);
      this.#tab?.remove(list, id);
    }
    const own = (this.#lasting?.read(this.#stream) ?? []).filter((saved) =>
      saved.owner === owner || ids.has(saved.change.id) || (!saved.owner && hasNoTokens)
    );
    for (const saved of own) {
      if (saved.owner !== owner) this.#lasting?.put(this.#stream, { ...saved, owner });
    }
    return own;
  }

  #dropOthers(tab: TabStore, owner: string): void {
    for (const stream of tab.streams()) {
      for (const { change, owner: other = owner } of tab.read(stream)) {
        if (other === owner) continue;
        // One user can have several tokens, so only a subject tells that another chat isn't theirs.
        if (this.#lists.includes(stream) || areOtherUsers(other, owner)) {
          tab.remove(stream, change.id);
        }
      }
    }
  }

  /** Returns the tab's changes of a user, who also becomes the owner of those without one. */
  #claim(owner: string, list = this.#stream): Saved[] {
    const store = this.#tab;
    if (!store) return [];
    return store.read(list).flatMap((saved) => {
      if (saved.owner) return saved.owner === owner ? [saved] : [];
      const isHeld = (saved.lastUser ?? owner) !== owner;
      // Only a message can be shown as unsent.
      if (isHeld && !("message" in saved.change)) {
        store.remove(list, saved.change.id);
        return [];
      }
      const claimed = { ...ownedBy(owner, saved), isHeld };
      store.put(list, claimed);
      return [claimed];
    });
  }
}

function ownedBy(owner: string, saved: Saved): Saved {
  return { ...saved, owner, lastUser: undefined };
}

function areOtherUsers(one = NOBODY, other = NOBODY): boolean {
  return one !== other && one.startsWith(SUBJECT) && other.startsWith(SUBJECT);
}

function entryOf({ change, body, isIncomplete }: Saved): Entry {
  return { change, body, error: isIncomplete ? new Error(INCOMPLETE) : undefined };
}

function unsentEntryOf(saved: Saved): Entry {
  const entry = entryOf(saved);
  const error = entry.error ?? new Error(saved.change.type === "edit" ? UNSENT_EDIT : UNSENT);
  return { ...entry, error, isLeftOver: true };
}

function setAtRisk(id: string, isAtRisk: boolean): void {
  if (isAtRisk) atRisk.add(id);
  else if (!atRisk.delete(id)) return;
  if (atRisk.size > 0) globalThis.addEventListener?.("beforeunload", askToStay);
  else globalThis.removeEventListener?.("beforeunload", askToStay);
}

function askToStay(event: Event): void {
  event.preventDefault();
}
