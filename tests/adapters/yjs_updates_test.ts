/** Erased and split Yjs updates lead to the same document as the originals. */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import * as Y from "yjs";
import { ErasableUpdate, halvesOf } from "../../adapters/yjs/updates.ts";

const STEPS = ["type", "cut", "nest", "remove", "set", "undo", "redo", "send", "merge"] as const;

function editor(clientID: number, gc: boolean, hasUndo: boolean) {
  const doc = Object.assign(new Y.Doc({ gc }), { clientID }), queue: Uint8Array[] = [];
  const list = doc.getArray<Y.Text>("list"), map = doc.getMap("map");
  const undo = hasUndo ? new Y.UndoManager([list, map], { captureTimeout: 0 }) : undefined;
  doc.on("update", (update, origin) => origin === "remote" || queue.push(update));
  return { doc, list, map, undo, queue };
}

Deno.test("editors converge when their updates are erased and split", async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom(...STEPS), fc.boolean(), fc.nat(40)), {
    maxLength: 80,
    size: "max",
  });
  const property = fc.property(steps, fc.boolean(), fc.boolean(), (steps, gc, hasUndo) => {
    const anna = editor(1, gc, true),
      ben = editor(2, true, hasUndo),
      server = editor(3, false, false);
    function send({ doc, queue }: typeof anna, bytesMin: number): void {
      for (const update of queue.splice(0)) {
        for (const half of bytesMin % 2 && halvesOf(update) || [update]) {
          const erased = new ErasableUpdate(doc, half).erased(bytesMin);
          for (const one of [anna, ben, server]) Y.applyUpdate(one.doc, erased, "remote");
        }
      }
    }
    for (const [step, isAnna, n] of steps) {
      const one = isAnna ? anna : ben, { list, map, undo, queue } = one;
      const text = list.toArray()[n % list.length];
      if (step === "type") text?.insert(n % (text.length + 1), `<${n}>`);
      else if (step === "cut" && text?.length) text.delete(n % text.length, 1);
      else if (step === "nest") {
        list.insert(n % (list.length + 1), [new Y.Text("abc"), new Y.Text()]);
      } else if (step === "remove" && text) list.delete(n % list.length);
      else if (step === "set") map.set(`${n % 2}`, n);
      else if (step === "undo" || step === "redo") undo?.[step]();
      else if (step === "merge") queue.push(Y.mergeUpdates(queue.splice(0)));
      else if (step === "send") send(one, n);
    }
    for (const one of [anna, ben]) send(one, 0);
    const late = editor(4, true, false);
    Y.applyUpdate(late.doc, Y.encodeStateAsUpdate(server.doc));
    for (const one of [anna, ben, late]) assert.deepEqual(one.doc.toJSON(), server.doc.toJSON());
  });
  await fc.assert(property, { numRuns: 300 });
});
