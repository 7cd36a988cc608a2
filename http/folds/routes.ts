import { CONTENT_TYPE, type Query } from "../../protocol/mod.ts";
import { isJson } from "../../stream/mod.ts";
import { MANAGE, READ, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import type { HttpHeaders } from "../request.ts";
import type { FoldsContext } from "./context.ts";
import { deleteFold, getFold, getState, putFold } from "./folds.ts";

/** Routes of the folds of streams and buckets, and of their states. */
export const FOLD_ROUTES: Routes<FoldsContext> = {
  "/{bucket}/{stream}/fold": {
    PUT: {
      purpose: "[Fold a stream into a state](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      storesBody: hasModule,
      handle: putFold,
    },
    GET: {
      purpose: "[See how far the fold is](#folds)",
      access: READ,
      operation: OPERATION.fold,
      handle: getFold,
    },
    DELETE: {
      purpose: "[End that](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      handle: deleteFold,
    },
  },
  "/{bucket}/{stream}/state": {
    GET: {
      purpose: "[Get the state of a stream](#folds)",
      access: READ,
      operation: OPERATION.state,
      handle: getState,
    },
  },
  "/{bucket}/streams/fold": {
    PUT: {
      purpose: "[Fold all streams of a bucket](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      storesBody: hasModule,
      handle: putFold,
    },
    GET: {
      purpose: "[Get the fold of a bucket](#folds)",
      access: READ,
      operation: OPERATION.fold,
      handle: getFold,
    },
    DELETE: {
      purpose: "[End that](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      handle: deleteFold,
    },
  },
};

/** Whether a request for a fold brings a module. A full bucket accepts built-in folds, which can make room. */
function hasModule(_query: Query, headers: HttpHeaders): boolean {
  return !isJson(headers.get(CONTENT_TYPE) ?? "");
}
