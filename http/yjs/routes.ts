import { IF_MATCH, IF_NONE_MATCH, YJS_PATTERN } from "../../protocol/mod.ts";
import { APPEND, CREATE_OR_READ, DELETE, READ, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { remove } from "../streams/create.ts";
import { head } from "../streams/head.ts";
import { AWARENESS } from "./awareness.ts";
import type { YjsContext } from "./context.ts";
import { appendUpdates, createDocument, readDocument } from "./documents.ts";

/** Documents for `YjsProvider`. */
export const YJS_ROUTES: Routes<YjsContext> = {
  [YJS_PATTERN]: {
    PUT: {
      purpose: "[Create a Yjs document](folds.md#yjs-documents), or check that it exists",
      access: CREATE_OR_READ,
      stores: "body",
      open: "briefly",
      operation: OPERATION.create,
      precondition: IF_NONE_MATCH,
      handle: createDocument,
      variant: AWARENESS.PUT,
    },
    POST: {
      purpose: "[Append updates to a Yjs document](folds.md#yjs-documents)",
      access: APPEND,
      stores: "body",
      open: "briefly",
      operation: OPERATION.append,
      precondition: IF_MATCH,
      handle: appendUpdates,
      variant: AWARENESS.POST,
    },
    GET: {
      purpose: "[Read a Yjs document or its updates](folds.md#yjs-documents)",
      access: READ,
      stores: "nothing",
      open: "if live",
      operation: OPERATION.read,
      handle: readDocument,
      variant: AWARENESS.GET,
    },
    HEAD: {
      purpose: "[Get the metadata of a Yjs document](#get-metadata)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.head,
      handle: head,
      variant: AWARENESS.HEAD,
    },
    DELETE: {
      purpose: "[Delete a Yjs document](#delete-a-stream)",
      access: DELETE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.delete,
      handle: remove,
      variant: AWARENESS.DELETE,
    },
  },
};
