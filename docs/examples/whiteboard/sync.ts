/// <reference lib="dom" />
// Keeps the board in step with its stream.

import { hasCode, Ursula } from "@ursula/client";
import { apply, type Board, type Edit, type Stroke, VERSION } from "./board.ts";

type Checkpoint = { version: number; entries: [string, Stroke | null][] };
const EDITS_PER_CHECKPOINT = 200;

/** The board's edits. */
export const stream = new Ursula("/", { retryMs: Infinity })
  .stream<Edit, Checkpoint>("boards/welcome");
/** The state at `offset`. */
export let board: Board = new Map();
let offset: string | undefined, triedOffset: string | undefined;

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

// A request from before a reload, or from another tab, may have the same edits. With `ifMatch`,
// only one is stored. Whether this one wins or loses, a new batch follows, and calls this again.
function send(): void {
  const edits = unsent().filter(({ id }) => !board.has(id)).slice(0, 100);
  if (edits.length === 0 || offset === triedOffset) return;
  triedOffset = offset;
  stream.appendBatch(edits, { ifMatch: offset }).catch((error) => {
    if (hasCode(error, "offset_mismatch")) return;
    triedOffset = undefined;
    reportError(error);
  });
}

/** Loads the board, and yields after each change. */
export async function* follow(from = "checkpoint"): AsyncGenerator<void> {
  board = new Map();
  offset = triedOffset = undefined;
  let isLoaded = false, isDue = false;
  for await (const batch of stream.open({ from }).batches()) {
    const { snapshot, messages, incarnation } = batch;
    if (batch.skipped) throw new Error("Retention has deleted a part of this board.");
    if (batch.truncatedOffset) return yield* follow(); // A recovery has lost edits.
    const isOutdated = snapshot && snapshot.state.version !== VERSION;
    if (isOutdated && from === "checkpoint") return yield* follow("beginning");
    if (snapshot) board = new Map(snapshot.state.entries);
    for (const edit of messages) {
      apply(board, edit);
      // The author of every 200th edit saves. If that fails, the next visitor does.
      const isResponsible = !isLoaded || keyOf(edit.id) in localStorage;
      isDue ||= isResponsible && board.size % EDITS_PER_CHECKPOINT === 0;
    }
    for (const { id } of unsent()) if (board.has(id)) localStorage.removeItem(keyOf(id));
    offset = batch.offset;
    if (!batch.upToDate) continue;
    if (isDue) {
      const state = { version: VERSION, entries: [...board] };
      stream.saveCheckpoint(state, offset, { incarnation }).catch(console.warn);
    }
    [isLoaded, isDue] = [true, false];
    send();
    yield;
  }
}

/** Reads the history, and returns a function that gives the board after a number of edits. */
export async function readHistory(): Promise<(count: number) => Board> {
  let start: Checkpoint["entries"] = [];
  const reader = stream.open({ live: false, onSnapshot: ({ entries }) => start = entries });
  const edits = await Array.fromAsync(reader);
  return (count) => {
    const past: Board = new Map(start);
    for (const edit of edits) if (past.size < count) apply(past, edit);
    return past;
  };
}
