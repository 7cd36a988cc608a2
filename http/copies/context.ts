import type { Copies } from "../../node/copies/copies.ts";
import type { SnapshotsContext } from "../streams/context.ts";

/** What the routes for copies use. */
export interface CopiesContext extends SnapshotsContext {
  readonly copies: Copies;
}
