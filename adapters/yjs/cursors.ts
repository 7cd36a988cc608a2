/**
 * Shares the awareness of a document, such as cursors, through signals.
 *
 * Signals aren't stored, so a newcomer sends a _greeting_, to which everybody replies: its own state,
 * followed by an update without states. It repeats that until it hears itself, and so can hear replies.
 *
 * @module
 */

import { backoffMs, hasCode, type Stream } from "@ursula/client";
import {
  applyAwarenessUpdate,
  type Awareness,
  encodeAwarenessUpdate,
  removeAwarenessStates,
} from "y-protocols/awareness";
import { isProgramError } from "../errors.ts";
import { pause } from "../pause.ts";
import { retryDelayMs } from "../retry.ts";
import { framed, updatesIn } from "./frames.ts";
import { Heartbeat } from "./heartbeat.ts";

const NO_STATES = Uint8Array.of(0);

type Change = Readonly<Record<"added" | "updated" | "removed", readonly number[]>>;

/**
 * Shares an awareness until the signal is aborted. A cursor that can't be sent is retried.
 *
 * @param onError called once if signals can't work on this platform, or if there is a state to show
 * and the token may not send signals
 */
export function shareCursors(
  awareness: Awareness,
  stream: Pick<Stream, "signals" | "access">,
  signal: AbortSignal,
  onError?: (error: Error) => void,
): void {
  const { clientID } = awareness;
  const channel = stream.signals<Uint8Array>();
  const heartbeat = new Heartbeat(awareness);
  /** The states in its own greetings. */
  const greetings = new Set<string>();
  let isDue = false, isSending = false, isGreeting = false, isHeard = false;
  let isReported = false;

  function leave(): void {
    channel.send(framed([encodeAwarenessUpdate(awareness, [clientID], new Map())])).catch(() => {});
  }

  function report(error: unknown): void {
    const hasState = Object.keys(awareness.getLocalState() ?? {}).length > 0;
    const isLasting = isProgramError(error) || (hasState && hasCode(error, "forbidden"));
    if (isReported || signal.aborted || !isLasting) return;
    isReported = true;
    onError?.(error as Error);
  }

  /** Sends one request at a time, with the newest state. */
  async function show(): Promise<void> {
    isDue = true;
    if (isSending) return;
    isSending = true;
    for (let retries = 0; isDue && !signal.aborted;) {
      const own = encodeAwarenessUpdate(awareness, [clientID]);
      const updates = isGreeting ? [own, NO_STATES] : [own];
      if (isGreeting) greetings.add(`${own}`);
      isDue = isGreeting = false;
      try {
        await channel.send(framed(updates));
        retries = 0;
      } catch (error) {
        isDue = true;
        report(error);
        await pause(retryDelayMs(error, stream.access, retries++), signal);
      }
    }
    isSending = false;
  }

  function onUpdate({ added, updated, removed }: Change, origin: unknown): void {
    // The official provider doesn't greet.
    if (origin === channel && added.length > 0) heartbeat.renew();
    else if ([...added, ...updated, ...removed].includes(clientID)) {
      heartbeat.onOwnUpdate();
      void show();
    }
  }

  function hear(message: Uint8Array): void {
    try {
      const updates = [...updatesIn(message)];
      for (const update of updates) applyAwarenessUpdate(awareness, update, channel);
      if (`${updates[1]}` !== `${NO_STATES}`) return;
      if (greetings.has(`${updates[0]}`)) isHeard = true;
      else heartbeat.renew();
    } catch {
      // Other programs can send anything.
    }
  }

  async function greet(until: AbortSignal): Promise<void> {
    isHeard = false;
    for (let count = 0; !isHeard && !until.aborted; await pause(backoffMs(count++), until)) {
      isGreeting = true;
      heartbeat.renew();
    }
  }

  async function listen(): Promise<void> {
    for (let retries = 0; !signal.aborted;) {
      const ended = new AbortController();
      let failure: unknown;
      greetings.clear();
      void greet(ended.signal);
      try {
        for await (const message of channel.open({ signal })) {
          retries = 0;
          hear(message);
          if (!signal.aborted) heartbeat.onSignal();
        }
      } catch (error) {
        // The reader of the document reports failed requests, but needs no streaming `fetch`.
        if (isProgramError(error)) report(error);
        failure = error;
      }
      ended.abort();
      await pause(retryDelayMs(failure, stream.access, retries++), signal);
    }
  }

  awareness.on("update", onUpdate);
  globalThis.addEventListener?.("pagehide", leave);
  signal.addEventListener("abort", () => {
    awareness.off("update", onUpdate);
    globalThis.removeEventListener?.("pagehide", leave);
    heartbeat.stop();
    leave();
    const others = [...awareness.getStates().keys()].filter((id) => id !== clientID);
    removeAwarenessStates(awareness, others, channel);
  });
  void listen();
}
