/**
 * Returns the id of an event. Programs store it as an idempotency key, so it must be the same in all
 * clients and releases. A recovery can change where an event ends, but not where it starts.
 */
export function eventId(incarnation: string, startOffset: string | number): string {
  return `${incarnation}.${Number(startOffset).toString(36)}`;
}
