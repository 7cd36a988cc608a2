import type { FoldList, FoldStatus } from "../../../protocol/admin/api.ts";
import { FOLD_FAILURE } from "../../folds/schemas.ts";
import { type Feature, json } from "../../openapi/description.ts";
import {
  choice,
  flag,
  integer,
  list,
  named,
  nullable,
  object,
  optional,
  text,
} from "../../openapi/schema.ts";

const STATUS = named(
  "FoldStatus",
  object<FoldStatus>({
    bucket: text(),
    stream: nullable(text("`null` for the fold of a whole bucket.")),
    of: choice(["stream", "bucket"], "What the fold was set for."),
    builtin: nullable(text("The name of a built-in fold.")),
    module: nullable(text("The SHA-256 of a WebAssembly module.")),
    snapshot_every: integer("The state is stored after this many bytes of messages."),
    trim: flag("Whether the stored state replaces its messages."),
    compact: optional(flag("Whether readers from the beginning get the current rows.")),
    state: nullable(
      choice(["ok", "behind", "failed"], "`behind` if a new state has to be stored."),
    ),
    lag_bytes: nullable(integer("The size of the messages after the stored state.")),
    error: FOLD_FAILURE,
  }),
);

/** Describes the admin route for folds for OpenAPI. */
export const FOLD_ADMIN_SCHEMAS: Feature = {
  title: "Folds",
  routes: {
    "GET /__ursula/folds": {
      id: "listFolds",
      responses: {
        200: json(
          "The folds. Those that have failed or are behind come first.",
          object<FoldList>({ folds: list(STATUS), has_more: flag("Whether some are left out.") }),
        ),
      },
    },
  },
};
