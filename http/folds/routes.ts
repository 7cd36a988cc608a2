import { BUILTIN_FOLDS } from "../../folds/mod.ts";
import { FOLD_FAILURE } from "../../protocol/admin/schemas/folds.ts";
import { CONTENT_TYPE } from "../../protocol/mod.ts";
import {
  about,
  BYTES,
  choice,
  flag,
  integer,
  named,
  object,
  OFFSET,
  optional,
  type Schema,
  text,
} from "../../protocol/schema.ts";
import { isJson } from "../../stream/mod.ts";
import { MANAGE, READ, type Routes, type Variant } from "../action.ts";
import { type CopiesContext, MODULE_OF_FOLD } from "../copies/mod.ts";
import { DRAFT } from "../copies/schemas.ts";
import { OPERATION } from "../exchange.ts";
import {
  type Description,
  header,
  inQuery,
  json,
  type Outcome,
  type Parameter,
} from "../openapi/description.ts";
import {
  ANY_DATA,
  CERTAIN_TAIL,
  ETAG,
  IF_INCARNATION,
  IF_NONE_MATCH,
  NO_STREAM,
  position,
  SAFE,
  UP_TO_DATE,
} from "../openapi/terms.ts";
import type { FoldsContext } from "./context.ts";
import { deleteFold, getFold, getState, putFold, STORE_EVERY } from "./folds.ts";

/**
 * Handles a request for a built-in fold, which stores no module. Even a full bucket accepts
 * it, because such a fold can free space.
 */
const BUILT_IN: Variant<FoldsContext> = {
  name: "built-in",
  isAsked: (_query, headers) => isJson(headers.get(CONTENT_TYPE) ?? ""),
  access: MANAGE,
  stores: "nothing",
  open: "briefly",
  operation: OPERATION.fold,
  handle: putFold,
};

const BUILTIN = choice(Object.keys(BUILTIN_FOLDS), "The name of a built-in fold.");
// State the default only in the description. If the schema had `default`, code generators
// would make the field required.
const EVERY = integer(
  `Stores the state after this many bytes of messages. The default is ${STORE_EVERY}.`,
  { minimum: 1, ...SAFE },
);
const TRIM = flag("Publishes each stored state as a snapshot, which deletes its messages.");
const COMPACT = flag("With `state-protocol`: readers from the beginning get the current rows.");
const NUMERIC_KEYS = flag(
  "With a fold by key: a number is a key, too. New bindings have it by default.",
);
const DECIMAL_STRINGS = flag(
  'With `totals-by-key`: a string such as `"12.50"` counts, too. New bindings have it by default.',
);
const REPLACE = header(
  "Stream-Replace",
  flag("Replaces another fold. The same built-in, or a module after a module, keeps the state."),
);
const DISCARD = header(
  "Stream-Discard-State",
  flag("Discards the state, even if it is all that remains of deleted messages."),
);

const SETTINGS = {
  builtin: optional(BUILTIN),
  module: optional(text("The SHA-256 of a WebAssembly module.")),
  content_type: text("The type of the state."),
  snapshot_every: EVERY,
  trim: TRIM,
  compact: optional(COMPACT),
  numeric_keys: optional(NUMERIC_KEYS),
  decimal_strings: optional(DECIMAL_STRINGS),
};
const FOLD = named("Fold", object(SETTINGS));

function foldOrModule(fold: Schema): Outcome {
  return {
    meaning: "The fold. With `Accept: application/wasm` and the permission `manage`, its module.",
    content: { "application/json": fold, "application/wasm": BYTES },
  };
}

const PUT: Omit<Description, "id"> = {
  parameters: [inQuery("snapshot_every", EVERY), inQuery("trim", TRIM), REPLACE, DISCARD],
  body: {
    content: {
      "application/json": named(
        "FoldSettings",
        object(
          {
            builtin: BUILTIN,
            snapshot_every: optional(EVERY),
            trim: optional(TRIM),
            compact: optional(COMPACT),
            numeric_keys: optional(NUMERIC_KEYS),
            decimal_strings: optional(DECIMAL_STRINGS),
          },
          undefined,
          { additionalProperties: false },
        ),
      ),
      "application/wasm": about(BYTES, "A module of your own. Its settings are in the query."),
    },
  },
  responses: {
    201: json("The fold is new, or has replaced another.", FOLD),
    200: json("The same fold exists.", FOLD),
  },
  errors: ["invalid_fold", "fold_exists", "fold_state_needed", "fold_limit"],
};

const REMOVED = { 204: { meaning: "The fold is removed. Messages and snapshots stay." } };

const STATE_HEADERS: readonly Parameter[] = [
  ...CERTAIN_TAIL,
  UP_TO_DATE,
  ETAG,
  header("Stream-Fold-Error", text("Why a message can't be folded. You get the state before it.")),
];

/** Routes of the folds of streams and buckets, and of their states. */
export const FOLD_ROUTES: Routes<FoldsContext & CopiesContext> = {
  "/{bucket}/{stream}/fold": {
    PUT: {
      id: "setFold",
      purpose: "[Fold a stream into a state](#folds)",
      access: MANAGE,
      stores: "body",
      open: "briefly",
      operation: OPERATION.fold,
      handle: putFold,
      variant: BUILT_IN,
      ...PUT,
      parameters: [...PUT.parameters ?? [], ...IF_INCARNATION, DRAFT],
      errors: [...PUT.errors ?? [], ...NO_STREAM],
    },
    GET: {
      id: "getFold",
      purpose: "[Get the fold of a stream, and its progress](#folds)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: getFold,
      variant: MODULE_OF_FOLD,
      parameters: [
        header("Prefer", text("`handling=lenient` asks for 204 instead of 404 without a fold.")),
        ...IF_INCARNATION,
      ],
      responses: {
        200: foldOrModule(
          named(
            "StreamFold",
            object({
              ...SETTINGS,
              of: choice(["stream", "bucket"], "What the fold was set for."),
              offset: about(OFFSET, "The state has the messages before this offset."),
              lag_bytes: integer("The size of the messages after it."),
              error: FOLD_FAILURE,
            }),
          ),
        ),
        204: { meaning: "With `Prefer`: the stream has no fold." },
      },
      errors: [...NO_STREAM, "fold_not_found"],
    },
    DELETE: {
      id: "deleteFold",
      purpose: "[Remove the fold of a stream](#folds)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: deleteFold,
      parameters: [...IF_INCARNATION, DISCARD],
      responses: REMOVED,
      errors: [...NO_STREAM, "fold_not_found", "fold_state_needed"],
    },
  },
  "/{bucket}/{stream}/state": {
    GET: {
      id: "getState",
      purpose: "[Get the state of a stream](#folds)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.state,
      handle: getState,
      parameters: [
        inQuery("offset", position("Fails if the stream ends before this offset.", "-1", "now")),
        ...IF_INCARNATION,
        IF_NONE_MATCH,
        header("Prefer", text("`handling=lenient` asks for the last good state of a failed fold.")),
      ],
      responses: {
        200: {
          meaning: "The state after all messages. Continue reading at `Stream-Next-Offset`.",
          headers: STATE_HEADERS,
          content: { "application/json": {}, ...ANY_DATA },
        },
        304: { meaning: "Your cached response is still current.", headers: STATE_HEADERS },
      },
      errors: [
        ...NO_STREAM,
        "invalid_offset",
        "offset_beyond_tail",
        "fold_not_found",
        "fold_behind",
        "fold_failed",
      ],
    },
  },
  "/{bucket}/streams/fold": {
    PUT: {
      id: "setBucketFold",
      purpose: "[Fold all streams of a bucket](#folds)",
      access: MANAGE,
      stores: "body",
      open: "briefly",
      operation: OPERATION.fold,
      handle: putFold,
      variant: BUILT_IN,
      ...PUT,
      errors: [...PUT.errors ?? [], "bucket_not_found", "bucket_busy"],
    },
    GET: {
      id: "getBucketFold",
      purpose: "[Get the fold of a bucket](#folds)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: getFold,
      variant: MODULE_OF_FOLD,
      responses: { 200: foldOrModule(FOLD) },
      errors: ["fold_not_found"],
    },
    DELETE: {
      id: "deleteBucketFold",
      purpose: "[Remove the fold of a bucket](#folds)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: deleteFold,
      parameters: [DISCARD],
      responses: REMOVED,
      errors: ["fold_not_found", "fold_state_needed", "bucket_not_found", "bucket_busy"],
    },
  },
};
