/**
 * Returns the id of an event. Programs store it as an idempotency key, so it must be the same in all
 * clients and releases. A recovery can change where an event ends, but not where it starts.
 */
export function eventId(incarnation: string, startOffset: string | number): string {
  return `${incarnation}.${Number(startOffset).toString(36)}`;
}

/** Whether a text has the form of an event's id: cluster, group, log index and offset. */
export function isEventId(text: string): boolean {
  return /^[0-9a-f]{8}(\.[0-9a-z]+){3}$/.test(text);
}
