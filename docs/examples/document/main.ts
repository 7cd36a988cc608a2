// Documents that several people edit at the same time.

import { Ursula } from "@ursula/client";
import { servePage, startUrsula } from "../app.ts";

const server = await startUrsula("document");

// The server keeps the text of each document, so nobody needs the edits before it.
const documents = new Ursula(server).bucket("documents");
await documents.create();
await documents.fold.set("yjs", { trim: true });

await servePage("document", 8001, server);
