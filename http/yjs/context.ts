import type { SignalsContext } from "../signals/context.ts";
import type { ReadContext } from "../streams/context.ts";

/** What the routes of Yjs use. A document is a stream with a fold, and awareness uses signals. */
export interface YjsContext extends ReadContext, SignalsContext {}
