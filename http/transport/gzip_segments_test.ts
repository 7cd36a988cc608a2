import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import * as fc from "fast-check";
import { joinBytes } from "../../stream/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { compresses, gzipOf, gzipPieces, type Segment, segmentOf } from "./gzip_segments.ts";
import { Outgoing } from "./outgoing.ts";

const KIB = 1024;
const hex = (length: number) => new TextEncoder().encode(randomBytes(length / 2).toString("hex"));

Deno.test("segments of any length and kind join to one gzip member", async () => {
  const clock = new SimClock(), outgoing = new Outgoing(clock, 1 << 30);
  const part = fc.record({
    length: fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 150 * KIB })),
    isRandom: fc.boolean(),
    isStored: fc.boolean(),
  });
  const property = fc.asyncProperty(fc.array(part, { minLength: 1, maxLength: 4 }), async (all) => {
    const originals: Uint8Array[] = [], segments: Segment[] = [], pieces: Uint8Array[] = [];
    for (const { length, isRandom, isStored } of all) {
      const bytes = isRandom ? randomBytes(length) : hex(2 * length);
      originals.push(bytes);
      segments.push(await clock.until(segmentOf(outgoing, bytes, isStored)));
    }
    const whole = gzipOf(segments);
    assert.ok(gunzipSync(whole).equals(joinBytes(originals)));
    const next = gzipPieces(() =>
      Promise.resolve({ segment: segments.shift() ?? assert.fail(), isLast: segments.length === 0 })
    );
    for (let isLast = false; !isLast;) {
      const taken = await next();
      pieces.push(taken.piece);
      isLast = taken.isLast;
    }
    assert.equal(joinBytes(pieces).toHex(), whole.toHex());
  });
  await fc.assert(property, { numRuns: 25 });
});

Deno.test("segmentOf() compresses one step in a turn, however many bodies wait", async () => {
  const clock = new SimClock(), outgoing = new Outgoing(clock, 1 << 30), bytes = hex(128 * KIB);
  let done = 0;
  const all = Array.from({ length: 8 }, () => segmentOf(outgoing, bytes).then(() => done++));
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(done, 1);
  await clock.until(Promise.all(all));
});

Deno.test("compresses() goes by the content", () => {
  for (const length of [KIB, 3 * KIB, 1024 * KIB]) {
    assert.equal(compresses(randomBytes(length)), false);
    assert.equal(compresses(hex(length)), true);
    assert.equal(compresses(Uint8Array.from({ length }, (_, at) => at % 251)), true);
  }
});
