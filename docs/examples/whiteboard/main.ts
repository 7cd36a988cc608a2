// A whiteboard that keeps its history. The pages do all the work, and also save the checkpoints.

import { Ursula } from "@ursula/client";
import { servePage, startUrsula } from "../app.ts";

const server = await startUrsula("whiteboard");
await new Ursula(server).stream("boards/welcome").create();
await servePage("whiteboard", 8004, server);
