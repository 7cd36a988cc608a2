import type { Folds } from "../../node/folds/folds.ts";
import type { SharedContext } from "../context.ts";

/** What the routes of folds and reads of compacted streams use. */
export interface FoldsContext extends SharedContext {
  readonly folds: Folds;
}
