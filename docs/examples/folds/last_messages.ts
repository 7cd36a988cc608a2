// Keeps the last 100 messages of a stream, one per line. Written in AssemblyScript.
// A line break within a message becomes a space. JSON streams have none.

const MESSAGES: i32 = 100;
const NEWLINE: u8 = 0x0a;
const SPACE: u8 = 0x20;
const CONTENT_TYPE = String.UTF8.encode("application/x-ndjson");

/** The server writes the state and each message to memory that it gets here. */
export function alloc(length: usize): usize {
  return heap.alloc(length);
}

/** Returns the new state: its address in the upper 32 bits, its length in the lower ones. */
export function fold(state: usize, stateLength: usize, message: usize, messageLength: usize): u64 {
  const end = state + stateLength;
  let lines = 0;
  for (let at = state; at < end; at++) {
    if (load<u8>(at) == NEWLINE) lines++;
  }
  let start = state;
  for (; lines >= MESSAGES; lines--) {
    while (load<u8>(start++) != NEWLINE) {}
  }
  const kept = end - start;
  const length = kept + messageLength + 1;
  const result = heap.alloc(length);
  memory.copy(result, start, kept);
  for (let at: usize = 0; at < messageLength; at++) {
    const byte = load<u8>(message + at);
    store<u8>(result + kept + at, byte == NEWLINE ? SPACE : byte);
  }
  store<u8>(result + length - 1, NEWLINE);
  return ((result as u64) << 32) | (length as u64);
}

/** The state's content type; without this function, it is application/octet-stream. */
export function content_type(): u64 {
  return ((changetype<usize>(CONTENT_TYPE) as u64) << 32) | (CONTENT_TYPE.byteLength as u64);
}
