import { Encoder } from "cbor-x/encode";
import { decodeCbor, isOneItem } from "../../stream/codec/cbor.ts";
import type { Field } from "../../stream/codec/fields.ts";

/** A malformed message from another node. */
export class MalformedCall extends Error {
  /** @param what what the message should have been */
  constructor(what: string) {
    super(`malformed ${what}`);
    this.name = "MalformedCall";
  }
}

/** The CBOR encoder. It doesn't tag byte arrays, because `isOneItem` rejects tags. */
const cbor = new Encoder({ useRecords: false, tagUint8Array: false });

/** Encodes a value that has no format of its own. Valid until the next call of this function. */
export function encodeValue(value: unknown): Uint8Array {
  return cbor.encode(value);
}

/** Decodes a value and checks it. @param what what it should be @throws MalformedCall */
export function decodeValue<T>(field: Field<T>, bytes: Uint8Array, what: string): T {
  const value = readValue(bytes, 0, what);
  if (!field.accepts(value)) throw new MalformedCall(what);
  return value as T;
}

/** Decodes a value that the caller checks. @param what what it should be @throws MalformedCall */
export function readValue(bytes: Uint8Array, from: number, what: string): unknown {
  if (!isOneItem(bytes, from, bytes.length)) throw new MalformedCall(what);
  try {
    return decodeCbor(bytes.subarray(from));
  } catch {
    throw new MalformedCall(what);
  }
}
