import { clearUnsentMessages } from "@ursula/adapters/ai-react";
import { cacheToken, Ursula } from "@ursula/client";
import type { Session } from "../shared.ts";
import { deleteDrafts, openDrafts } from "./drafts.ts";
import { read, write } from "./storage.ts";

/** Who is logged in, and a client with their token. */
export interface Account {
  readonly user: string;
  readonly ursula: Ursula;
  /** Returns a new token. Reloads the page if the login has ended, or Ursula has other addresses. */
  renew(): Promise<string | undefined>;
}

/** Tells a logout from an expired login, also for a tab that was reloading and missed the broadcast. */
const LOGGED_OUT = "logged-out";
const tabs = new BroadcastChannel("account");
tabs.onmessage = ({ data }) => reloadAfter(data);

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
  async function renew(): Promise<string | undefined> {
    const session = await getSession();
    if (session?.user === user && session.ursulaUrls.join() === ursulaUrls.join()) {
      return session.token;
    }
    location.reload();
  }
  const unused = [first.token];
  // A logout reloads the page, so the cache needs no `clear()`.
  const token = cacheToken(() => unused.pop() ?? renew());
  return { user, renew, ursula: new Ursula(ursulaUrls, { token, retryMs: Infinity }) };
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
  reloadAfter(action);
  return "";
}

function reloadAfter(action: "login" | "logout"): void {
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
