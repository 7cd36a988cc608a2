/// <reference lib="dom" />
// Keeps the board in step with its stream.

import { type OpenOptions, Ursula } from "@ursula/client";
import { apply, type Board, type Edit, type Stroke, VERSION } from "./board.ts";

type Checkpoint = { version: number; entries: [string, Stroke | null][] };
const EDITS_PER_CHECKPOINT = 200;

/** The board's edits. */
export const stream = new Ursula("/", { retryMs: Infinity })
  .stream<Edit, Checkpoint>("boards/welcome");
/** The state after the edits that this tab has read. */
export let board: Board = new Map();
/** Whether the board has caught up with the stream. */
export let isLoaded = false;
/** The ids of the edits that this tab has appended, and not read yet. */
const sent = new Set<string>();

// Each unsent edit has its own key, so that tabs don't overwrite each other's.
const keyOf = (id: string): string => `unsent ${stream.name} ${id}`;

/** Returns this browser's edits that aren't on the board yet, oldest first. */
export function unsent(): Edit[] {
  const keys = Object.keys(localStorage).filter((key) => key.startsWith(keyOf(""))).sort();
  return keys.flatMap((key) => JSON.parse(localStorage.getItem(key) ?? "[]"));
}

/** Keeps an edit in the browser until it comes back from the stream. */
export function submit(edit: Edit): void {
  localStorage.setItem(keyOf(edit.id), JSON.stringify(edit));
  send();
}

// A request from before a reload, or from another tab, may store the same edits, which `apply()`
// then skips. With `ifMatch` instead, a slow link would lose every race against the other people.
function send(): void {
  if (!isLoaded) return;
  for (const edit of unsent()) {
    if (board.has(edit.id) || sent.has(edit.id)) continue;
    sent.add(edit.id);
    stream.append(edit).catch((error) => {
      sent.delete(edit.id);
      reportError(error);
    });
  }
}

/** Loads the board, and yields after each change. */
export async function* follow(from = "checkpoint"): AsyncGenerator<void> {
  board = new Map();
  isLoaded = false;
  sent.clear();
  let isDue = false;
  for await (const batch of stream.open({ from }).batches()) {
    const { snapshot, messages, offset } = batch;
    if (batch.skipped) throw new Error("Retention has deleted a part of this board.");
    if (batch.truncatedOffset) return yield* follow(); // A recovery has lost edits.
    const isOutdated = snapshot && snapshot.state?.version !== VERSION;
    if (isOutdated && from === "checkpoint") return yield* follow("beginning");
    if (snapshot) board = new Map(snapshot.state.entries);
    for (const edit of messages) {
      if (!apply(board, edit)) continue;
      sent.delete(edit.id);
      // The author of every 200th edit saves. If that fails, the next visitor does.
      const isResponsible = !isLoaded || keyOf(edit.id) in localStorage;
      isDue ||= isResponsible && board.size % EDITS_PER_CHECKPOINT === 0;
    }
    for (const { id } of unsent()) if (board.has(id)) localStorage.removeItem(keyOf(id));
    if (!batch.upToDate) continue;
    if (isDue) {
      const state = { version: VERSION, entries: [...board] };
      stream.saveCheckpoint(state, offset).catch(console.warn);
    }
    [isLoaded, isDue] = [true, false];
    send();
    yield;
  }
}

/** Reads the history, and returns a function that gives the board after a number of edits. */
export async function readHistory(options: OpenOptions): Promise<(count: number) => Board> {
  let start: Checkpoint["entries"] = [];
  const onSnapshot = ({ entries }: Checkpoint) => start = entries;
  const edits = await Array.fromAsync(stream.open({ ...options, live: false, onSnapshot }));
  return (count) => {
    const past: Board = new Map(start);
    for (const edit of edits) if (past.size < count) apply(past, edit);
    return past;
  };
}
