/// <reference lib="dom" />
import { UrsulaProvider } from "@ursula/adapters/yjs";
import { hasCode, Ursula } from "@ursula/client";
import { keymap } from "@codemirror/view";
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
awareness.setLocalStateField("user", {
  name: `Guest ${doc.clientID % 100}`,
  color: `hsl(${doc.clientID % 360} 70% 45%)`,
});

const provider = new UrsulaProvider(new Ursula("/"), `documents/${name}`, doc, { awareness });

const status = document.querySelector("small")!;
const showStatus = () => status.textContent = provider.saved ? "Saved" : "Saving…";
provider.on("saved", showStatus);
provider.on("error", (error) => {
  const isDeleted = hasCode(error, "stream_not_found", "bucket_not_found", "stream_gone");
  status.textContent = isDeleted ? "This document was deleted." : error.message;
});
addEventListener("beforeunload", (event) => provider.saved || event.preventDefault());

await new Promise((resolve) => provider.on("synced", resolve));
showStatus();

const extensions = [
  keymap.of(yUndoManagerKeymap), // Ctrl-Z only takes back what you have typed yourself
  minimalSetup,
  EditorView.lineWrapping,
  yCollab(text, awareness),
];
const parent = document.querySelector("main")!;
new EditorView({ doc: text.toString(), extensions, parent }).focus();
