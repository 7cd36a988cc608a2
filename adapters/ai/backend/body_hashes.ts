/**
 * The `body` of a question may be secret, and every reader of a chat gets its log. So the log only has
 * a salted hash, with which another process recognizes the body when a page brings it again.
 *
 * @module
 */

import { platform } from "@ursula/client";
import type { ChatEvent, Queued } from "../log.ts";
import { storedSenderOf } from "../stored_sender.ts";
import type { ChangeRequest } from "../wire.ts";

type Body = ChangeRequest["body"];
/** What a request says about its sender's questions. */
type Offer = Pick<ChangeRequest, "body" | "bodies" | "sender">;

/** Returns the event that queues the question of a request. */
export async function queueEventOf(queued: Queued, { body, sender }: Offer): Promise<ChatEvent> {
  const event = { ...queued, type: "queue", sender } as const;
  if (Object.keys(body).length === 0) return { ...event, body };
  const bodyHash = await saltedHashOf(
    platform.newId(),
    await platform.digestOf(JSON.stringify(body)),
  );
  return { ...event, bodyHash, sender: storedSenderOf({ ...event, bodyHash }) };
}

/** Returns the bodies of a request that its sender's questions were queued with, by their ids. */
export async function matchingBodies(
  queue: readonly Queued[],
  { body, bodies = [], sender }: Offer,
): Promise<Map<string, Body>> {
  const matches = new Map<string, Body>();
  const open = queue.filter((one) => one.bodyHash && (one.sender ?? sender) === sender);
  if (open.length === 0) return matches;
  for (const offered of [body, ...bodies]) {
    const digest = await platform.digestOf(JSON.stringify(offered));
    for (const { id, bodyHash = "" } of open) {
      const [salt = ""] = bodyHash.split(".");
      if (await saltedHashOf(salt, digest) === bodyHash) matches.set(id, offered);
    }
  }
  return matches;
}

/** A stored format. It takes the digest, so that a large body is read once for all questions. */
async function saltedHashOf(salt: string, digest: string): Promise<string> {
  return `${salt}.${await platform.digestOf(salt + digest)}`;
}
