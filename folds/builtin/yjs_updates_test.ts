import assert from "node:assert/strict";
import * as fc from "fast-check";
import * as Y from "yjs";
import { checkMessage, checkUpdate, faultOf } from "./yjs_updates.ts";

const hex = (text: string) => Uint8Array.from(text.match(/../g) ?? [], (two) => parseInt(two, 16));

/** Updates with every kind of content, and one with all of them. */
function updatesOfAllKinds(): Uint8Array[] {
  const doc = new Y.Doc(), updates: Uint8Array[] = [];
  doc.clientID = 7;
  doc.on("update", (update: Uint8Array) => updates.push(update));
  const text = doc.getText("t"), map = doc.getMap("m");
  text.insert(0, "grüße 😀", { bold: true });
  text.insertEmbed(2, { image: "a.png" });
  text.delete(0, 1);
  map.set("value", { a: [1, -300, 1.5, 0.1, 2n, null, undefined, true, "é"], b: hex("0102") });
  map.set("bytes", hex("ff00"));
  map.set("document", new Y.Doc({ guid: "inner" }));
  map.set("list", Y.Array.from([1, 2]));
  map.delete("list");
  doc.getXmlFragment("x").insert(0, [new Y.XmlElement("p"), new Y.XmlText("a")]);
  map.set("hook", new Y.XmlHook("h"));
  const withGap = Y.mergeUpdates(updates.filter((_, at) => at !== 1));
  // Older versions of Yjs wrote values as JSON.
  const json = hex("010101000201016102013109756e646566696e656400");
  return [...updates, withGap, json, Y.encodeStateAsUpdate(doc)];
}

Deno.test("checkUpdate() accepts what Yjs writes, and nothing shorter", () => {
  for (const update of updatesOfAllKinds()) {
    assert.equal(faultOf(checkUpdate(update)), undefined);
    for (let length = 0; length < update.length; length++) {
      assert.match(faultOf(checkUpdate(update.subarray(0, length))) ?? "", /^it is cut off/);
    }
  }
});

/**
 * Reads an update as `applyUpdate()` does, which ignores flags on a skipped range. `decodeUpdate()`
 * would take such a range for an item, and misread the bytes after it.
 */
class ApplyingDecoder extends Y.UpdateDecoderV1 {
  override readInfo(): number {
    const info = super.readInfo(), skipped = 10;
    return (info & 0x1f) === skipped ? skipped : info;
  }
}

Deno.test("checkUpdate() refuses exactly the damaged updates that Yjs can't decode", async () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.constantFrom(...updatesOfAllKinds()), damage, (whole, edits) => {
    const update = whole.slice();
    for (const [at, byte] of edits) update[at % update.length] = byte;
    const fault = faultOf(checkUpdate(update));
    const decode = () => Y.decodeUpdateV2(update, ApplyingDecoder);
    if (fault !== undefined) return void assert.throws(decode, fault);
    try {
      decode();
    } catch (error) {
      // Only a subdocument finds out whether its options make sense.
      assert.match((error as Error).stack ?? "", /createDocFromOpts/);
    }
  });
  const flaggedSkip = hex("0101070f2a01016d08806f63756d656e7405696e6e6572760000");
  await fc.assert(property, { numRuns: 3_000, examples: [[flaggedSkip, []]] });
});

Deno.test("checkMessage() says which update is wrong, and why", () => {
  const GOOD = "0e0101010004010174047465787400";
  const faults = {
    [GOOD + GOOD]: undefined,
    [`${GOOD}0e01010200`]:
      "update 2, at byte 15, is cut off: it announces 14 bytes, but only 4 bytes follow",
    "0701ffffff0f010c":
      "update 1, at byte 0, is cut off: it announces 33554431 changes, but only 2 bytes follow",
    "00": "update 1, at byte 0, is cut off",
    "0b010101000401017401ff00": "update 1, at byte 0, has a text that isn't UTF-8",
  };
  for (const [message, fault] of Object.entries(faults)) {
    assert.equal(faultOf(checkMessage(hex(message))), fault);
  }
});

Deno.test("checkMessage() pauses in long messages, whatever they consist of", () => {
  const doc = new Y.Doc();
  doc.getMap("m").set("a", Array(1 << 20).fill(null));
  assert.ok([...checkUpdate(Y.encodeStateAsUpdate(doc))].length >= 15);
  assert.ok([...checkMessage(hex("020000".repeat(1 << 17)))].length >= 5);
});
