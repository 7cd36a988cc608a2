/// <reference lib="dom" />
// Places an order, and follows its stream. The order's id is in the address.

import { Ursula } from "@ursula/client";
import type { Entry } from "./engine.ts";
import type { Order } from "./order.ts";

const ursula = new Ursula("/", { retryMs: Infinity });
// index.html has all these elements.
const form = document.querySelector("form")!, list = document.querySelector("ol")!;
const decision = document.querySelector("fieldset")!, status = document.querySelector("output")!;

const newId = (): string => crypto.getRandomValues(new BigUint64Array(1)).join();
/** It stays the same until the backend has responded, so that a second click orders nothing more. */
let nextId = newId();
let following = new AbortController();

function describe(entry: Entry): string {
  switch (entry.type) {
    case "started":
      return `Ordered: ${(entry.value as Order).item}`;
    case "done":
      return `${entry.name}: done`;
    case "retrying":
    case "failed":
      return `${entry.name}: ${entry.type} (${entry.error})`;
    case "waiting":
      return `${entry.name}: waiting until ${new Date(entry.until ?? NaN).toLocaleString()}`;
    case "received":
      return `${entry.name}: ${entry.value === true ? "approved" : "rejected"}`;
    case "elapsed":
      return `${entry.name}: time is up`;
    case "ended":
      return entry.error ? `Failed: ${entry.error}` : `The order is ${entry.value}.`;
  }
}

/** As in the engine, only the first outcome of a step or a wait counts. Adds the entry to `seen`. */
function isRepeated(entry: Entry, seen: Set<string>): boolean {
  if (!("name" in entry)) return false;
  const outcome = `outcome ${entry.name}`;
  const own = entry.type === "waiting" ? `waiting ${entry.name}` : outcome;
  if (seen.has(outcome) || seen.has(own)) return true;
  if (entry.type !== "retrying") seen.add(own);
  return false;
}

async function follow(): Promise<void> {
  following.abort();
  const { signal } = following = new AbortController();
  list.replaceChildren();
  decision.hidden = true;
  status.value = "";
  if (!location.hash) return;
  const onWait = (problem: unknown) => status.value = problem ? "Reconnecting…" : "";
  const seen = new Set<string>();
  try {
    const stream = ursula.stream<Entry>(`orders/${location.hash.slice(1)}`);
    for await (const entry of stream.open({ signal, onWait })) {
      if (isRepeated(entry, seen)) continue;
      list.appendChild(document.createElement("li")).textContent = describe(entry);
      decision.hidden = !(entry.type === "waiting" && entry.name === "approval");
      if (entry.type === "ended") break;
    }
  } catch (error) {
    if (!signal.aborted) status.value = `This order can't be shown: ${Object(error).message}`;
  }
}

/** Returns whether the backend has accepted the request. If not, the page says why. */
async function post(path: string, value: unknown): Promise<boolean> {
  const request = { method: "POST", body: JSON.stringify(value) };
  const response = await fetch(`/api/orders/${path}`, request).catch(() => undefined);
  const reason = response && response.status < 500 ? await response.text() : undefined;
  status.value = reason ?? "The shop can't be reached. Please try again.";
  return response?.ok ?? false;
}

form.onsubmit = async (event) => {
  event.preventDefault();
  const fields = new FormData(form), id = nextId;
  const order = { item: fields.get("item"), approvalMs: Number(fields.get("seconds")) * 1_000 };
  if (!await post(id, order)) return;
  nextId = newId();
  location.hash = id;
};
for (const button of decision.querySelectorAll("button")) {
  button.onclick = () => post(`${location.hash.slice(1)}/approval`, button.value === "yes");
}
addEventListener("hashchange", follow);
follow();
