/**
 * Shares the awareness of a document, such as cursors, through signals.
 *
 * Signals aren't stored, so a newcomer sends a _greeting_, to which everybody replies: its own state,
 * followed by an update without states. It repeats that until it hears itself, and so can hear replies.
 *
 * @module
 */

import type { Signals } from "@ursula/client";
import {
  applyAwarenessUpdate,
  type Awareness,
  encodeAwarenessUpdate,
  removeAwarenessStates,
} from "y-protocols/awareness";
import { backOff } from "./pause.ts";
import { framed, updatesIn } from "./yjs_frames.ts";

const NO_STATES = Uint8Array.of(0);

type Change = Readonly<Record<"added" | "updated" | "removed", readonly number[]>>;

/** Shares an awareness until the signal is aborted. Cursors that can't be sent are no error. */
export function shareCursors(
  awareness: Awareness,
  channel: Signals<Uint8Array>,
  signal: AbortSignal,
): void {
  const { clientID } = awareness;
  const send = (...updates: Uint8Array[]) => channel.send(framed(updates)).catch(() => {});
  /** Others ignore a state whose clock they know, even if they have removed it since. */
  const renew = () => awareness.setLocalState(awareness.getLocalState());
  const leave = () => void send(encodeAwarenessUpdate(awareness, [clientID], new Map()));
  /** The states in its own greetings. */
  const greetings = new Set<string>();
  let isDue = false, isSending = false, isGreeting = false, isHeard = false;

  /** Sends one request at a time, with the newest state. */
  async function show(): Promise<void> {
    isDue = true;
    if (isSending) return;
    isSending = true;
    while (isDue && !signal.aborted) {
      const own = encodeAwarenessUpdate(awareness, [clientID]);
      const updates = isGreeting ? [own, NO_STATES] : [own];
      if (isGreeting) greetings.add(`${own}`);
      isDue = isGreeting = false;
      await send(...updates);
    }
    isSending = false;
  }

  function onUpdate({ added, updated, removed }: Change, origin: unknown): void {
    // The official provider doesn't greet.
    if (origin === channel && added.length > 0) renew();
    else if ([...added, ...updated, ...removed].includes(clientID)) void show();
  }

  function hear(message: Uint8Array): void {
    try {
      const updates = [...updatesIn(message)];
      for (const update of updates) applyAwarenessUpdate(awareness, update, channel);
      if (`${updates[1]}` !== `${NO_STATES}`) return;
      if (greetings.has(`${updates[0]}`)) isHeard = true;
      else renew();
    } catch {
      // Other programs can send anything.
    }
  }

  async function greet(until: AbortSignal): Promise<void> {
    isHeard = false;
    for (let count = 0; !isHeard && !until.aborted; await backOff(count++, until)) {
      isGreeting = true;
      renew();
    }
  }

  async function listen(): Promise<void> {
    for (let failures = 0; !signal.aborted; await backOff(failures++, signal)) {
      const ended = new AbortController();
      greetings.clear();
      void greet(ended.signal);
      try {
        for await (const message of channel.open({ signal })) {
          failures = 0;
          hear(message);
        }
      } catch {
        // The reader of the document has the same problem, and reports it.
      }
      ended.abort();
    }
  }

  awareness.on("update", onUpdate);
  globalThis.addEventListener?.("pagehide", leave);
  signal.addEventListener("abort", () => {
    awareness.off("update", onUpdate);
    globalThis.removeEventListener?.("pagehide", leave);
    leave();
    const others = [...awareness.getStates().keys()].filter((id) => id !== clientID);
    removeAwarenessStates(awareness, others, channel);
  });
  void listen();
}
