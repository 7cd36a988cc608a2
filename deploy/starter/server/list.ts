// Users can append anything to their lists, so the backend never reads one.

import type { Ursula } from "@ursula/client";
import { type ListEvent, listOf } from "../shared.ts";

/** Adds to a user's list. If somebody has deleted the list, only a chat begins a new one. */
export async function note(ursula: Ursula, user: string, event: ListEvent): Promise<void> {
  const list = ursula.stream(listOf(user));
  if (event.type === "asked") await list.create();
  await list.append(event).catch(ignoreMissing);
}

/** Throws any error but 404. */
export function ignoreMissing(error: { status?: number }): undefined {
  if (error.status !== 404) throw error;
}
