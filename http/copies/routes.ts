import { IF_MATCH } from "../../protocol/mod.ts";
import { MANAGE, READ, type Routes, type Variant } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import type { CopiesContext } from "./context.ts";
import { describe, readBase, readModule, readParts } from "./reading.ts";
import { appendCopied, beginCopy } from "./writing.ts";

const READING = { access: READ, stores: "nothing", open: "briefly" } as const;
/** It needs `manage`, because subscriptions don't see it. */
const WRITING = { access: MANAGE, stores: "body", open: "briefly" } as const;

/** Routes for copies. */
export const COPY_ROUTES: Routes<CopiesContext> = {
  "/{bucket}/{stream}/copy": {
    GET: {
      purpose: "[Describe a stream for a copy](copy.md)",
      ...READING,
      operation: OPERATION.head,
      handle: describe,
    },
    PUT: {
      purpose: "[Set where a copy begins](copy.md)",
      ...WRITING,
      operation: OPERATION.snapshot_publish,
      handle: beginCopy,
    },
    POST: {
      purpose: "[Append copied messages](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      precondition: IF_MATCH,
      handle: appendCopied,
    },
  },
  "/{bucket}/{stream}/copy/{offset}": {
    GET: {
      purpose: "[Read messages as parts](copy.md)",
      ...READING,
      operation: OPERATION.read,
      handle: readParts,
    },
  },
  "/{bucket}/{stream}/copy-base/{offset}": {
    GET: {
      purpose: "[Read what stands for deleted messages](copy.md)",
      ...READING,
      operation: OPERATION.snapshot_read,
      handle: readBase,
    },
  },
};

/** A module is the code of an application, so it isn't for every reader. */
export const MODULE_OF_FOLD: Variant<CopiesContext> = {
  name: "as a module",
  isAsked: (_query, headers) => headers.get("accept") === "application/wasm",
  ...READING,
  access: MANAGE,
  operation: OPERATION.fold,
  handle: readModule,
};
