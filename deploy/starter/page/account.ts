import { clearUnsentMessages } from "@ursula/adapters/ai-react";
import { cacheToken, Ursula } from "@ursula/client";
import { useSyncExternalStore } from "react";
import type { Session } from "../shared.ts";
import { deleteDrafts, openDrafts } from "./drafts.ts";
import { read, write } from "./storage.ts";

/** Who is logged in, and a client with their token. */
export interface Account {
  readonly user: string;
  readonly ursula: Ursula;
  /**
   * Returns a new token. Reloads the page for another user, or if Ursula has other addresses.
   * Throws while the login is expired.
   */
  renew(): Promise<string | undefined>;
  /** Sends a request to the backend. While the login is expired, it fails as in an outage. */
  fetch: typeof fetch;
}

/** Tells a logout from an expired login, also for a tab that was reloading and missed the broadcast. */
const LOGGED_OUT = "logged-out";
const EXPIRED = "Please log in again.";
const tabs = new BroadcastChannel("account");
tabs.onmessage = ({ data }) => follow(data);

let account: Account | undefined;
let isExpired = false;
const expiry = new EventTarget();

/** Whether the user has to log in again. A reload would lose the drafts that the storage refused. */
export function useIsExpired(): boolean {
  return useSyncExternalStore(onExpiry, () => isExpired);
}

function onExpiry(listener: () => void): () => void {
  expiry.addEventListener("change", listener);
  return () => expiry.removeEventListener("change", listener);
}

/** Returns undefined if nobody is logged in. Waits while the backend is away. */
export async function loadAccount(): Promise<Account | undefined> {
  let first: Session | undefined;
  try {
    first = await getSession();
  } catch {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    return loadAccount();
  }
  if (!first) {
    if (read(LOGGED_OUT)) forgetTexts();
    return;
  }

  const { user, ursulaUrls } = first;
  openDrafts(user);
  let asked = 0, answered = 0;
  async function renew(): Promise<string | undefined> {
    const number = ++asked;
    const session = await getSession();
    const isSame = session?.user === user && session.ursulaUrls.join() === ursulaUrls.join();
    if (session ? !isSame : read(LOGGED_OUT)) {
      location.reload();
      return;
    }
    // A slow 401 from before a login must not ask for another login.
    if (number > answered) {
      [answered, isExpired] = [number, !session];
      expiry.dispatchEvent(new Event("change"));
    }
    if (!session) throw new Error(EXPIRED);
    return session.token;
  }
  async function send(url: RequestInfo | URL, request?: RequestInit): Promise<Response> {
    // The next cookie may be another user's.
    if (isExpired) throw new Error(EXPIRED);
    const response = await fetch(url, request);
    return response.status === 401 && await renew() ? fetch(url, request) : response;
  }
  const unused = [first.token];
  // A logout reloads the page, so the cache needs no `clear()`.
  const token = cacheToken(() => unused.pop() ?? renew());
  const ursula = new Ursula(ursulaUrls, { token, retryMs: Infinity });
  return account = { user, renew, fetch: send, ursula };
}

/** Logs in or out, in all tabs. Returns the reason if that fails. */
export async function changeAccount(
  action: "login" | "logout",
  form = {},
): Promise<string> {
  const request = { method: "POST", body: new URLSearchParams(form) };
  if (action === "logout") write(LOGGED_OUT, "true");
  const response = await fetch(`/api/${action}`, request).catch(() => undefined);
  if (!response?.ok) {
    if (action === "logout") write(LOGGED_OUT, undefined);
    return await response?.text() ?? "The server can't be reached.";
  }
  if (action === "login") write(LOGGED_OUT, undefined);
  tabs.postMessage(action);
  await follow(action);
  return "";
}

async function follow(action: "login" | "logout"): Promise<void> {
  // The same user goes on without a reload.
  if (action === "login" && account) return void await account.renew().catch(console.error);
  if (action === "logout") {
    forgetTexts();
    // The next user begins with a new chat.
    history.replaceState(null, "", location.pathname);
  }
  location.reload();
}

/** The next user of this browser must not find them. Each tab has its own unsent messages. */
function forgetTexts(): void {
  clearUnsentMessages();
  deleteDrafts();
}

async function getSession(): Promise<Session | undefined> {
  const response = await fetch("/api/session");
  if (response.status === 401) return;
  if (!response.ok) {
    throw new Error(`/api/session responds with ${response.status}`);
  }
  return response.json();
}
