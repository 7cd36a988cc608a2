/**
 * Stores objects in a map, and reads them like a node.
 *
 * @module
 */

import assert from "node:assert/strict";
import { copySlices } from "../hot/log.ts";
import { decodeRow } from "../cold/packed.ts";
import { type ReadRefusal, settleRead, type Settling } from "../read/read.ts";
import type { ColdPiece, ReadPlan } from "../read/read_plan.ts";

/** The uploaded objects by number. */
export class ModelStore {
  readonly payloads = new Map<number, Uint8Array>();

  /** Returns a part of an object. */
  bytes({ number, objectBytes }: ColdPiece, at: number, length: number): Uint8Array {
    const payload = this.payloads.get(number);
    assert.ok(payload !== undefined, `object ${number} is missing`);
    assert.equal(payload.length, objectBytes);
    assert.ok(at >= 0 && at + length <= payload.length, "a piece lies outside of its object");
    return payload.subarray(at, at + length);
  }

  /** Returns the message ends of a range. */
  ends(piece: ColdPiece): Uint32Array {
    const row = this.bytes(piece, piece.at, piece.rowBytes);
    const ends = decodeRow(row, piece.rangeTo - piece.rangeFrom);
    assert.ok(ends !== undefined, "a row is damaged");
    return ends;
  }

  /** Returns a part of a range. */
  part(piece: ColdPiece, from: number, to: number): Uint8Array {
    return this.bytes(piece, piece.at + piece.rowBytes + from - piece.rangeFrom, to - from);
  }

  /** Completes a plan with data from objects. */
  settle(plan: ReadPlan): ReadPlan | ReadRefusal {
    const { cold } = plan;
    if (cold === undefined) return plan;
    const found: { -readonly [K in keyof Settling]: Settling[K] } = {};
    if (cold.startsIn !== undefined) found.startEnds = this.ends(cold.startsIn);
    if (cold.endsIn !== undefined) found.endEnds = this.ends(cold.endsIn);
    return settleRead(plan, found);
  }

  /** Returns the data of a complete plan. */
  read(plan: ReadPlan): Uint8Array {
    if (plan.cold === undefined) return copySlices(plan.slices);
    assert.throws(() => plan.slices);
    assert.ok(plan.cold.startsIn === undefined && plan.cold.endsIn === undefined);
    const parts: number[] = [];
    let at = plan.from;
    for (const piece of plan.cold.pieces) {
      if ("slab" in piece) {
        parts.push(...copySlices([piece]));
      } else {
        assert.equal(piece.from, at, "a gap");
        assert.ok(piece.rangeFrom <= piece.from && piece.to <= piece.rangeTo);
        assert.equal(piece.length, piece.rowBytes + piece.rangeTo - piece.rangeFrom);
        parts.push(...this.part(piece, piece.from, piece.to));
      }
      at = plan.from + parts.length;
    }
    assert.equal(at, plan.next);
    return Uint8Array.from(parts);
  }
}
