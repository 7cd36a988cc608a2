/**
 * The messages of a document and of its cursors: updates, each after its length as a variable-length
 * integer. The official provider and the fold `yjs` use the same form.
 *
 * @module
 */

/** Joins updates to a message. */
export function framed(updates: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  // A length takes five bytes at most.
  const message = new Uint8Array(updates.reduce((sum, { length }) => sum + 5 + length, 0));
  let at = 0;
  for (const update of updates) {
    let left = update.length;
    for (; left >= 0x80; left >>>= 7) message[at++] = left & 0x7f | 0x80;
    message[at++] = left;
    message.set(update, at);
    at += update.length;
  }
  return message.subarray(0, at);
}

/** Returns the updates of one or more messages. @throws RangeError after the last that is whole */
export function* updatesIn(message: Uint8Array): Generator<Uint8Array, void, void> {
  for (let at = 0; at < message.length;) {
    let length = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = message[at++] ?? 0;
      length += (byte & 0x7f) * scale;
    }
    if (!(at + length <= message.length)) throw new RangeError("an update is cut off");
    yield message.subarray(at, at + length);
    at += length;
  }
}
