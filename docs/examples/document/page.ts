/// <reference lib="dom" />
import { Ursula } from "@ursula/client";
import { keymap } from "npm:@codemirror/view@^6.38.0";
import { EditorView, minimalSetup } from "npm:codemirror@^6.0.2";
import { createDecoder, hasContent, readVarUint8Array } from "npm:lib0@^0.2.99/decoding";
import { createEncoder, toUint8Array, writeVarUint8Array } from "npm:lib0@^0.2.99/encoding";
import { yCollab, yUndoManagerKeymap } from "npm:y-codemirror.next@^0.3.5";
import * as y from "npm:y-protocols@^1.0.6/awareness";
import * as Y from "yjs";

const status = document.querySelector("small")!;
addEventListener("unhandledrejection", ({ reason }) => status.textContent = reason.message);

// Add #minutes to the address for another document.
const name = location.hash.slice(1) || "welcome";
addEventListener("hashchange", () => location.reload());

const ursula = new Ursula("/", { retryMs: Infinity });
const stream = ursula.stream<Uint8Array, Uint8Array>(`documents/${name}`);
const doc = new Y.Doc();
const text = doc.getText();
await stream.create({ contentType: "application/octet-stream" });

// What you type goes to the server, which needs the length of each update.
let unsaved = 0;
doc.on("update", async (update: Uint8Array, origin: unknown) => {
  if (origin === stream) return;
  unsaved++;
  status.textContent = "Saving…";
  const encoder = createEncoder();
  writeVarUint8Array(encoder, update);
  await stream.append(toUint8Array(encoder));
  if (--unsaved === 0) status.textContent = "Saved";
});
addEventListener("beforeunload", (event) => unsaved > 0 && event.preventDefault());

// So does your cursor, but nobody has to store it.
const cursors = stream.signals<Uint8Array>("cursors");
const awareness = new y.Awareness(doc);
const show = (ids: number[]) => void cursors.send(y.encodeAwarenessUpdate(awareness, ids));
type Change = Record<"added" | "updated" | "removed", number[]>;
awareness.on("update", ({ added, updated, removed }: Change, origin: unknown) => {
  if (origin !== cursors) show([...added, ...updated, ...removed]);
  else if (added.length > 0) show([doc.clientID]); // somebody new, who doesn't know you yet
});
addEventListener("pagehide", () => y.removeAwarenessStates(awareness, [doc.clientID], "closed"));

awareness.setLocalStateField("user", {
  name: `Guest ${doc.clientID % 100}`,
  color: `hsl(${doc.clientID % 360} 70% 45%)`,
});

async function follow() {
  for await (const update of cursors.open()) y.applyAwarenessUpdate(awareness, update, cursors);
}
void follow();

function openEditor() {
  const extensions = [
    keymap.of(yUndoManagerKeymap), // Ctrl-Z only takes back what you have typed yourself
    minimalSetup,
    EditorView.lineWrapping,
    yCollab(text, awareness),
  ];
  const parent = document.querySelector("main")!;
  new EditorView({ doc: text.toString(), extensions, parent }).focus();
  status.textContent = "Saved";
}

// First comes the text as it is, then each change, also after a lost connection.
let isOpen = false;
for await (const { snapshot, messages } of stream.open({ from: "state" }).batches()) {
  if (snapshot) Y.applyUpdate(doc, snapshot.state, stream);
  for (const message of messages) {
    const updates = createDecoder(message);
    while (hasContent(updates)) Y.applyUpdate(doc, readVarUint8Array(updates), stream);
  }
  if (!isOpen) openEditor();
  isOpen = true;
}
