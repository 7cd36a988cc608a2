import assert from "node:assert/strict";
import { Encoder } from "cbor-x/encode";
import * as fc from "fast-check";
import { decodeCbor, encodeCbor } from "./cbor.ts";
import { bodyOf, decode, type DecodedCommand, encodeHeader } from "./codec.ts";
import { type Command, KEYS_PER_COMMAND_MAX } from "../commands.ts";
import { copySlices, newSlab, sliceOf } from "../hot/log.ts";
import { anyCommand } from "../testing/arbitrary_test.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const hex = (bytes: Uint8Array) => [...bytes].map((b) => b.toString(16).padStart(2, "0")).join("");

/** Returns the header and the body, like in a log entry. */
function payloadOf(command: Command, stampMs: number): Uint8Array {
  const header = encodeHeader(command, stampMs);
  const body = bodyOf(command);
  const data = body === undefined ? new Uint8Array(0) : copySlices([body.data]);
  const payload = new Uint8Array(header.length + data.length);
  payload.set(header);
  payload.set(data, header.length);
  return payload;
}

function decodeAll(payload: Uint8Array): DecodedCommand {
  const slab = newSlab(payload.length + 12);
  slab.bytes.fill(0xff);
  slab.bytes.set(payload, 7);
  return decode(slab, 7, 7 + payload.length);
}

/** Returns the body as bytes and lengths, without undefined fields. */
function plain(command: Command): unknown {
  const body = bodyOf(command);
  const { body: _, ...rest } = command as Command & { body?: unknown };
  const lengths = body?.lengths === undefined || body.lengths.length < 2
    ? undefined
    : [...body.lengths];
  const data = body === undefined ? undefined : hex(copySlices([body.data]));
  return JSON.parse(JSON.stringify({ ...rest, data, lengths }));
}

Deno.test("decode() returns the command that encodeHeader() has encoded", async () => {
  await fc.assert(
    fc.property(anyCommand(), fc.nat(2 ** 45), (command, stampMs) => {
      const decoded = decodeAll(payloadOf(command, stampMs));
      assert.equal(decoded.stampMs, stampMs);
      assert.deepEqual(plain(decoded.command), plain(command));
    }),
    { numRuns: 2000 },
  );
});

Deno.test("encodeHeader() and encodeCbor() write the same bytes as the CBOR library", async () => {
  const library = new Encoder({ useRecords: false, mapsAsObjects: true });
  await fc.assert(
    fc.property(anyCommand(), fc.nat(2 ** 45), (command, stampMs) => {
      const header = encodeHeader(command, stampMs);
      const cbor = header.slice(2, 2 + (header[0] ?? 0) * 256 + (header[1] ?? 0));
      const value: unknown = decodeCbor(cbor);
      assert.ok(Array.isArray(value));
      assert.equal(hex(library.encode(value)), hex(cbor));
      assert.equal(hex(encodeCbor(value)), hex(cbor));
    }),
    { numRuns: 1000 },
  );
});

Deno.test("encodeHeader() encodes a flush with thousands of ranges", () => {
  const range = { incarnation: "f.0.1", from: 5_000_000_000, to: 5_000_000_001 };
  const ranges = Array.from({ length: 8192 }, (_, at) => ({ key: `demo/${at}`, ...range, at }));
  const command: Command = { type: "flush", object: { number: 1, term: 1, length: 9 }, ranges };
  assert.deepEqual(decodeAll(payloadOf(command, 5)).command, command);
});

Deno.test("the error of decode() contains an unknown version or kind", () => {
  const payload = payloadOf({ type: "link", key: "demo/b", token: 9 }, 5);
  const other = (at: number, byte: number) => {
    const copy = payload.slice();
    copy[at] = byte;
    return () => decodeAll(copy);
  };
  const newer = payloadOf({ type: "use_version", version: 999 }, 5);
  assert.throws(() => decodeAll(newer), /version 999, but this version of Ursula reads 1 to \d+/);
  assert.throws(other(4, 0), /command of unknown kind 0/);
  assert.throws(other(2, 0x01), /command version/);
  assert.throws(other(0, 0xff), /malformed command: header/);
  assert.throws(() => decodeAll(payload.subarray(0, 1)), /malformed command/);
});

Deno.test("decode() rejects an append whose parts don't match", () => {
  const body = { data: sliceOf(bytesOf("1,22,")), lengths: [2, 3] };
  const payload = payloadOf({ type: "append", key: "demo/a", body, closed: false }, 5);
  assert.throws(() => decodeAll(payload.subarray(0, payload.length - 1)), /message lengths/);
  for (let length = 0; length < payload.length; length++) {
    assert.throws(() => decodeAll(payload.subarray(0, length)));
  }
});

Deno.test("decode() rejects damaged rows that are longer than the payload", () => {
  const payload = payloadOf({ type: "condemn", below: 5, numbers: [] }, 5);
  assert.equal(payload.at(-1), 0x80);
  const rows = [0x9a, 0xff, 0xff, 0xff, 0xff, 0x60];
  const damaged = new Uint8Array([...payload.subarray(0, -1), ...rows]);
  assert.throws(() => decode({ bytes: damaged }, 0, damaged.length), /too short/);
});

Deno.test("encodeHeader() has space for the maximum number of the longest keys", () => {
  const keys = Array.from({ length: KEYS_PER_COMMAND_MAX }, () => "é".repeat(512));
  assert.deepEqual(decodeAll(payloadOf({ type: "touch", keys }, 5)).command, {
    type: "touch",
    keys,
  });
  assert.throws(() => encodeHeader({ type: "touch", keys: [...keys, ...keys] }, 5), RangeError);
});
