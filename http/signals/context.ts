import type { Signals } from "../../node/signals/signals.ts";
import type { LiveContext } from "../live/context.ts";

/** What the routes of signals use. Their listeners count as live readers. */
export interface SignalsContext extends LiveContext {
  readonly signals: Signals;
}
