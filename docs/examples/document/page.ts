/// <reference lib="dom" />
import { UrsulaProvider } from "@ursula/adapters/yjs";
import { hasCode, Ursula } from "@ursula/client";
import { Decoration, keymap } from "@codemirror/view";
import { EditorView, minimalSetup } from "codemirror";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";

// Add #minutes to the address for another document.
const name = location.hash.slice(1) || "welcome";
addEventListener("hashchange", () => location.reload());

const doc = new Y.Doc();
const text = doc.getText();
const awareness = new Awareness(doc);
const hue = doc.clientID % 360;
awareness.setLocalStateField("user", {
  name: `Guest ${doc.clientID % 100}`,
  color: `light-dark(hsl(${hue} 70% 35%), hsl(${hue} 70% 70%))`,
  colorLight: `hsl(${hue} 70% 60% / 40%)`, // for selections
});

const provider = new UrsulaProvider(new Ursula("/"), `documents/${name}`, doc, { awareness });

const status = document.querySelector("small")!;
function showStatus(): void {
  if (provider.synced) status.textContent = provider.saved ? "Saved" : "Saving…";
}
provider.on("saved", showStatus);
provider.on("status", () => provider.wsconnected && showStatus());
provider.on("error", (error) => {
  const isDeleted = hasCode(error, "stream_not_found", "bucket_not_found", "stream_gone");
  status.textContent = isDeleted ? "This document was deleted." : error.message;
});
addEventListener("beforeunload", (event) => provider.saved || event.preventDefault());

await new Promise((resolve) => provider.on("synced", resolve));
showStatus();

// A line's first letter sets its direction. With dir="auto", the names on cursors would count, too.
const RTL = /^\P{L}*[\p{sc=Arab}\p{sc=Hebr}\p{sc=Syrc}\p{sc=Thaa}\p{sc=Nkoo}\p{sc=Adlm}]/u;
const rightToLeft = Decoration.line({ attributes: { dir: "rtl" } });
const directions = EditorView.decorations.compute(["doc"], ({ doc }) => {
  const lines = Array.from({ length: doc.lines }, (_, at) => doc.line(at + 1));
  return Decoration.set(
    lines.filter(({ text }) => RTL.test(text)).map(({ from }) => rightToLeft.range(from)),
  );
});

const extensions = [
  keymap.of(yUndoManagerKeymap), // Ctrl-Z only takes back what you have typed yourself
  minimalSetup,
  EditorView.lineWrapping,
  EditorView.perLineTextDirection.of(true),
  directions,
  yCollab(text, awareness),
];
const parent = document.querySelector("main")!;
new EditorView({ doc: text.toString(), extensions, parent }).focus();
