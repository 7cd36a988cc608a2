import { IF_MATCH, IF_NONE_MATCH, YJS_PATTERN } from "../../protocol/mod.ts";
import { about, BYTES, text } from "../../protocol/schema.ts";
import { APPEND, CREATE_OR_READ, DELETE, READ, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { type Description, header, inQuery } from "../openapi/description.ts";
import { CURSOR, POSITION, UP_TO_DATE } from "../openapi/terms.ts";
import { remove } from "../streams/create.ts";
import { head } from "../streams/head.ts";
import {
  APPEND_TO_STREAM,
  CREATE_STREAM,
  DELETE_STREAM,
  HEAD_STREAM,
  READ_STREAM,
} from "../streams/schemas.ts";
import { AWARENESS } from "./awareness.ts";
import type { YjsContext } from "./context.ts";
import { appendUpdates, createDocument, readDocument } from "./documents.ts";
import { documentCode } from "./errors.ts";

const AWARENESS_NAME = inQuery(
  "awareness",
  text("Uses the channel with this name, for cursors and the like, instead of the document."),
);

const FROM = inQuery(
  "offset",
  text("As for a stream. `snapshot` redirects to the current state of the document.", {
    pattern: `^(-1|now|snapshot|[0-9]+_snapshot|${POSITION})$`,
  }),
);

const UPDATES: Description["body"] = {
  content: {
    "application/octet-stream": about(
      BYTES,
      "Yjs updates in the format V1, each after its length as a variable-length integer.",
    ),
  },
  isOptional: true,
};

/** Adapts the OpenAPI description of a stream route to documents. */
function forDocuments(stream: Description, own: Partial<Description>): Description {
  const responses = Object.entries({ ...stream.responses, ...own.responses }).map((
    [status, outcome],
  ) => [status, {
    ...outcome,
    // These responses also describe awareness channels, which have no incarnation and always claim
    // to be up to date. So add their headers, and mark all headers as optional.
    headers: [...outcome.headers ?? [], UP_TO_DATE, CURSOR]
      .map(({ isRequired: _, ...optional }) => optional),
  }]);
  const parameters = (stream.parameters ?? []).map((one) => one.name === FROM.name ? FROM : one);
  return {
    ...stream,
    details: undefined,
    ...own,
    parameters: [AWARENESS_NAME, ...parameters],
    responses: Object.fromEntries(responses),
    errors: [...stream.errors ?? [], ...own.errors ?? [], "stream_not_found"],
    translate: documentCode,
  };
}

const METADATA = HEAD_STREAM.responses[200]?.headers ?? [];

/** Documents for `YjsProvider`. */
export const YJS_ROUTES: Routes<YjsContext> = {
  [YJS_PATTERN]: {
    PUT: {
      purpose: "[Create a Yjs document](folds.md#yjs-documents), or check that it exists",
      access: CREATE_OR_READ,
      stores: "body",
      usesWriteQueue: true,
      open: "briefly",
      operation: OPERATION.create,
      precondition: IF_NONE_MATCH,
      handle: createDocument,
      variant: AWARENESS.PUT,
      ...forDocuments(CREATE_STREAM, {
        id: "createDocument",
        body: UPDATES,
        responses: {
          200: {
            meaning: "The document exists.",
            headers: [...CREATE_STREAM.responses[200]?.headers ?? [], ...METADATA],
          },
        },
        errors: ["invalid_update"],
      }),
    },
    POST: {
      purpose: "[Append updates to a Yjs document](folds.md#yjs-documents)",
      access: APPEND,
      stores: "body",
      usesWriteQueue: true,
      open: "briefly",
      operation: OPERATION.append,
      precondition: IF_MATCH,
      handle: appendUpdates,
      variant: AWARENESS.POST,
      ...forDocuments(APPEND_TO_STREAM, {
        id: "appendUpdates",
        details: "`Stream-Closed` is ignored, because others may still edit the document.",
        body: UPDATES,
        responses: {
          204: {
            meaning: "Done.",
            headers: [...APPEND_TO_STREAM.responses[204]?.headers ?? [], ...METADATA],
          },
        },
        errors: ["invalid_update", "signal_limit"],
      }),
    },
    GET: {
      purpose: "[Read a Yjs document or its updates](folds.md#yjs-documents)",
      access: READ,
      stores: "nothing",
      open: "if live",
      operation: OPERATION.read,
      handle: readDocument,
      variant: AWARENESS.GET,
      ...forDocuments(READ_STREAM, {
        id: "readDocument",
        details: "From the beginning, you get the whole document as one update.",
        responses: {
          307: {
            meaning: "With `offset=snapshot`: redirects to the state, or to the first update.",
            headers: [header("Location", text("Its URL."))],
          },
        },
        errors: ["snapshot_not_found"],
      }),
    },
    HEAD: {
      purpose: "[Get the metadata of a Yjs document](#get-metadata)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.head,
      handle: head,
      variant: AWARENESS.HEAD,
      ...forDocuments(HEAD_STREAM, { id: "getDocumentMetadata" }),
    },
    DELETE: {
      purpose: "[Delete a Yjs document](#delete-a-stream)",
      access: DELETE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.delete,
      handle: remove,
      variant: AWARENESS.DELETE,
      ...forDocuments(DELETE_STREAM, {
        id: "deleteDocument",
        errors: [{ code: "STREAM_NOT_FOUND", status: 404, message: "there is no such channel" }],
      }),
    },
  },
};
