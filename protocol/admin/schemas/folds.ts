/** Schemas and types for folds. @module */

import {
  about,
  choice,
  flag,
  type Infer,
  integer,
  list,
  named,
  nullable,
  object,
  OFFSET,
  optional,
  text,
} from "../../schema.ts";

/** The message that a fold has failed at. */
export const FOLD_FAILURE = nullable(named(
  "FoldFailure",
  object({
    offset: about(OFFSET, "The offset of the message that can't be folded."),
    reason: text("The kind of failure, as a machine-readable code."),
    message: text("The details, in human-readable form."),
  }),
));

/** The fold of a stream or bucket, and its progress. */
export type FoldStatus = Infer<typeof FOLD_STATUS>;
export const FOLD_STATUS = named(
  "FoldStatus",
  object({
    bucket: text(),
    stream: nullable(text("`null` for the fold of a whole bucket.")),
    of: choice(["stream", "bucket"], "What the fold was set for."),
    builtin: nullable(text("The name of a built-in fold.")),
    module: nullable(text("The SHA-256 of a WebAssembly module.")),
    snapshot_every: integer("The state is stored after this many bytes of messages."),
    trim: flag("Whether the stored state replaces its messages."),
    compact: optional(flag("Whether readers from the beginning get the current rows.")),
    numeric_keys: optional(flag("Whether a fold by key also takes numbers as keys.")),
    decimal_strings: optional(flag("Whether `totals-by-key` also counts numbers in strings.")),
    state: nullable(
      choice(
        ["ok", "behind", "failed", "unused"],
        "`behind` if a new state has to be stored. `unused` if `trim` leaves the stream alone, " +
          "because the fold has skipped all its messages.",
      ),
    ),
    lag_bytes: nullable(integer("The size of the messages after the stored state.")),
    error: FOLD_FAILURE,
  }),
);

/** Folds of the cluster. Those that failed or are behind come first. */
export type FoldList = Infer<typeof FOLD_LIST>;
export const FOLD_LIST = object({
  folds: list(FOLD_STATUS),
  has_more: flag("Whether some are left out."),
});
