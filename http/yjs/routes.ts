import { IF_MATCH, IF_NONE_MATCH, type Query, YJS_PATTERN } from "../../protocol/mod.ts";
import {
  type Action,
  APPEND_OR_SIGNAL,
  CREATE_OR_READ,
  DELETE,
  READ,
  type Routes,
} from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { remove } from "../streams/create.ts";
import { head } from "../streams/head.ts";
import { handleAwareness } from "./awareness.ts";
import type { YjsContext } from "./context.ts";
import { appendUpdates, createDocument, readDocument } from "./documents.ts";

/** Requests with `?awareness=NAME` aren't for the document itself, and their bodies aren't stored. */
function isForDocument(query: Query): boolean {
  return query.awareness === undefined;
}

type Handle = Action<YjsContext>["handle"];

/** Uses `handle` for requests about the document, and `handleAwareness()` for the others. */
function either(handle: Handle): Handle {
  return (context, exchange, route, query) =>
    (isForDocument(query) ? handle : handleAwareness)(context, exchange, route, query);
}

/** Documents for `YjsProvider`. */
export const YJS_ROUTES: Routes<YjsContext> = {
  [YJS_PATTERN]: {
    PUT: {
      purpose: "[Create a Yjs document](folds.md#yjs-documents), or check that it exists",
      access: CREATE_OR_READ,
      operation: OPERATION.create,
      precondition: IF_NONE_MATCH,
      storesBody: isForDocument,
      handle: either(createDocument),
    },
    POST: {
      purpose: "[Append updates](folds.md#yjs-documents)",
      access: APPEND_OR_SIGNAL,
      operation: OPERATION.append,
      precondition: IF_MATCH,
      storesBody: isForDocument,
      handle: either(appendUpdates),
    },
    GET: {
      purpose: "[Read the document or its updates](folds.md#yjs-documents)",
      access: READ,
      operation: OPERATION.read,
      handle: either(readDocument),
    },
    HEAD: {
      purpose: "[Get metadata](#get-metadata)",
      access: READ,
      operation: OPERATION.head,
      handle: either(head),
    },
    DELETE: {
      purpose: "[Delete the document](#delete-a-stream)",
      access: DELETE,
      operation: OPERATION.delete,
      handle: either(remove),
    },
  },
};
