/**
 * Waits out a shortage of file descriptors or kernel memory. Clients can exhaust the descriptors
 * until the node closes their connections, so such an error doesn't mean that a file is damaged.
 *
 * @module
 */

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { messageOf } from "./errors.ts";
import { isGranted, isWindows } from "./runtime.ts";

const CODES: readonly unknown[] = ["EMFILE", "ENFILE", "ENOMEM"];
/** The same errors by number. Windows has its own numbers: there, 23 is a damaged disk. */
const OS_ERRORS = isWindows ? /\(os error (?:4|8|14)\)/ : /\(os error (?:12|23|24)\)/;
const RETRY_MS = 20;
/** A shortage is only reported once an operation has waited this long. */
const REPORT_MS = 1_000;

/** This thread's operations that wait for file descriptors or kernel memory, oldest first. */
const waiting = new Set<{ readonly sinceMs: number; readonly reason: string }>();

/** Whether an error is due to a shortage of file descriptors or kernel memory. */
export function isShortage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // Errors from Deno's own API have no code for these, only the errno in their message.
  return "code" in error && CODES.includes(error.code) ||
    OS_ERRORS.test(error.message);
}

/** Repeats `open` for as long as it fails because of a shortage. */
export async function retryOnShortage<T>(open: () => Promise<T>): Promise<T> {
  let wait: { readonly sinceMs: number; readonly reason: string } | undefined;
  try {
    for (;;) {
      try {
        return await open();
      } catch (error) {
        if (!isShortage(error)) throw error;
        wait ??= { sinceMs: performance.now(), reason: messageOf(error) };
        waiting.add(wait);
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  } finally {
    if (wait !== undefined) waiting.delete(wait);
  }
}

/** The error of an operation of this thread that has been waiting for a second or more. */
export function currentShortage(): string | undefined {
  const [oldest] = waiting;
  return oldest && performance.now() - oldest.sinceMs >= REPORT_MS ? oldest.reason : undefined;
}

/** Throws the system's error unless the process can open `count` more files. */
export function requireDescriptors(count: number): void {
  if (!isGranted({ name: "read", path: devNull })) return;
  const taken: number[] = [];
  try {
    while (taken.length < count) taken.push(openSync(devNull, "r"));
  } catch (error) {
    if (isShortage(error)) throw error;
  } finally {
    for (const descriptor of taken) closeSync(descriptor);
  }
}
