import { COPY_PATHS, IF_MATCH } from "../../protocol/mod.ts";
import {
  MANAGE,
  READ,
  READ_CHECKED_BY_ROUTE,
  type Routes,
  type Variant,
  WRITE_CHECKED_BY_ROUTE,
} from "../action.ts";
import { OPERATION } from "../exchange.ts";
import type { CopiesContext } from "./context.ts";
import { createDraft, deleteDraft } from "./drafts.ts";
import {
  deleteTransfer,
  forPrefix,
  listChanges,
  listQuotas,
  listSubscriptions,
  listTransfers,
  putTransfer,
  resume,
} from "./prefixes.ts";
import { withinQuota } from "./quota.ts";
import { describe, readBase, readModule, readParts } from "./reading.ts";
import { readState, writeStep } from "./state.ts";
import { appendCopied, beginCopy } from "./writing.ts";

const READING = { access: READ, stores: "nothing", open: "briefly" } as const;
/** It needs `manage`, because subscriptions don't see it. */
const WRITING = { access: MANAGE, stores: "body", open: "briefly" } as const;
const READING_MANY = { ...READING, access: READ_CHECKED_BY_ROUTE } as const;
const CHANGING_MANY = { ...READING, access: WRITE_CHECKED_BY_ROUTE } as const;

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
      handle: withinQuota(beginCopy),
    },
    POST: {
      purpose: "[Append copied messages](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      precondition: IF_MATCH,
      handle: withinQuota(appendCopied),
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
  "/{bucket}/{stream}/copy-draft": {
    PUT: {
      purpose: "[Begin a hidden copy](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      handle: withinQuota(createDraft),
    },
    DELETE: {
      purpose: "[Discard a hidden copy](copy.md)",
      ...WRITING,
      stores: "nothing",
      operation: OPERATION.delete,
      handle: deleteDraft,
    },
  },
  "/{bucket}/{stream}/copy-state": {
    GET: {
      purpose: "[Read a stream's state for a copy](copy.md)",
      ...READING,
      operation: OPERATION.head,
      handle: readState,
    },
    POST: {
      purpose: "[Store copied messages and state](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      handle: withinQuota(writeStep),
    },
  },
  [COPY_PATHS.changes]: {
    GET: {
      purpose: "[List what has changed](copy.md)",
      ...READING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("nothing", listChanges),
    },
  },
  [COPY_PATHS.subscriptions]: {
    GET: {
      purpose: "[Describe subscriptions for a copy](copy.md)",
      ...READING_MANY,
      operation: OPERATION.subscription,
      handle: forPrefix("nothing", listSubscriptions),
    },
  },
  [COPY_PATHS.quotas]: {
    GET: {
      purpose: "[List the quotas of single folders](copy.md)",
      ...READING_MANY,
      operation: OPERATION.bucket_read,
      handle: forPrefix("nothing", listQuotas),
    },
  },
  [COPY_PATHS.resume]: {
    GET: {
      purpose: "[Count what copies hold](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.subscription,
      handle: forPrefix("manage", resume),
    },
    POST: {
      purpose: "[Release what copies hold](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.subscription,
      handle: forPrefix("manage", resume),
    },
  },
  [COPY_PATHS.transfers]: {
    GET: {
      purpose: "[List restores and copies](copy.md)",
      ...READING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("nothing", listTransfers),
    },
    PUT: {
      purpose: "[Record a restore or a copy](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("manage", putTransfer),
    },
    DELETE: {
      purpose: "[Forget a restore](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("manage", deleteTransfer),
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
