import { CONTENT_TYPE } from "../../protocol/mod.ts";
import { isJson } from "../../stream/mod.ts";
import { MANAGE, READ, type Routes, type Variant } from "../action.ts";
import { type CopiesContext, MODULE_OF_FOLD } from "../copies/mod.ts";
import { OPERATION } from "../exchange.ts";
import type { FoldsContext } from "./context.ts";
import { deleteFold, getFold, getState, putFold } from "./folds.ts";

/** Without a module, there is nothing to store. A full bucket accepts such folds, which can make room. */
const BUILT_IN: Variant<FoldsContext> = {
  name: "built-in",
  isAsked: (_query, headers) => isJson(headers.get(CONTENT_TYPE) ?? ""),
  access: MANAGE,
  stores: "nothing",
  open: "briefly",
  operation: OPERATION.fold,
  handle: putFold,
};

/** Routes of the folds of streams and buckets, and of their states. */
export const FOLD_ROUTES: Routes<FoldsContext & CopiesContext> = {
  "/{bucket}/{stream}/fold": {
    PUT: {
      purpose: "[Fold a stream into a state](#folds)",
      access: MANAGE,
      stores: "body",
      open: "briefly",
      operation: OPERATION.fold,
      handle: putFold,
      variant: BUILT_IN,
    },
    GET: {
      purpose: "[Get the fold of a stream, and its progress](#folds)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: getFold,
      variant: MODULE_OF_FOLD,
    },
    DELETE: {
      purpose: "[Remove the fold of a stream](#folds)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: deleteFold,
    },
  },
  "/{bucket}/{stream}/state": {
    GET: {
      purpose: "[Get the state of a stream](#folds)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.state,
      handle: getState,
    },
  },
  "/{bucket}/streams/fold": {
    PUT: {
      purpose: "[Fold all streams of a bucket](#folds)",
      access: MANAGE,
      stores: "body",
      open: "briefly",
      operation: OPERATION.fold,
      handle: putFold,
      variant: BUILT_IN,
    },
    GET: {
      purpose: "[Get the fold of a bucket](#folds)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: getFold,
      variant: MODULE_OF_FOLD,
    },
    DELETE: {
      purpose: "[Remove the fold of a bucket](#folds)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.fold,
      handle: deleteFold,
    },
  },
};
