/**
 * How the log names the sender of a question with a `bodyHash`: as `ID:SENDER`.
 *
 * A backend of 0.11.0 runs a question with any request of its sender, and would give it an empty body.
 * No request can have a sender with a colon, so that backend orphans the question instead. The id lets
 * each question be orphaned alone, because a process may have the bodies of only some.
 *
 * @module
 */

interface Sent {
  readonly id: string;
  readonly sender?: string | undefined;
  readonly bodyHash?: string | undefined;
}

/** Returns the `sender` of a question's `queue` and `orphan` events. */
export function storedSenderOf({ id, sender, bodyHash }: Sent): string | undefined {
  return bodyHash ? `${id}:${sender ?? ""}` : sender;
}

/** Returns an entry of the log with the sender that its request had. */
export function withPlainSender<T extends Sent>(stored: T): T {
  const { id, sender } = stored;
  if (!sender?.startsWith(`${id}:`)) return stored;
  return { ...stored, sender: sender.slice(id.length + 1) || undefined };
}
