import { TRANSFER } from "../../protocol/admin/schemas/backups.ts";
import {
  type CopiedSubscriptions,
  type CopiedTermStart,
  COPY_PATHS,
  type CopyChanges,
  type CopyHolds,
} from "../../protocol/mod.ts";
import {
  anyJson,
  flag,
  integer,
  list,
  named,
  object,
  objectFor,
  optional,
  text,
} from "../../protocol/schema.ts";
import { READ_CHECKED_BY_ROUTE, type Routes, WRITE_CHECKED_BY_ROUTE } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { inQuery, json } from "../openapi/description.ts";
import type { CopiesContext } from "./context.ts";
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
import { CLUSTER, DONE } from "./schemas.ts";

const READING_MANY = { access: READ_CHECKED_BY_ROUTE, stores: "nothing", open: "briefly" } as const;
const CHANGING_MANY = { ...READING_MANY, access: WRITE_CHECKED_BY_ROUTE } as const;

const PREFIX = inQuery(
  "prefix",
  text("Such as `users/` or `users/kim/`. By default, all streams."),
);
const FOR_PREFIX = { parameters: [PREFIX] } as const;
const HOLDS = named(
  "CopyHolds",
  objectFor<CopyHolds>({
    subscriptions: integer("Copied subscriptions."),
    streams: integer("Streams with open jobs or dead letters, once for each subscription."),
    messages: integer("Scheduled messages."),
  }),
);

/** Routes for copies that concern all streams below a prefix. */
export const COPY_PREFIX_ROUTES: Routes<CopiesContext> = {
  [COPY_PATHS.changes]: {
    GET: {
      id: "listChanges",
      purpose: "[List what has changed](copy.md)",
      ...READING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("nothing", listChanges),
      ...FOR_PREFIX,
      parameters: [PREFIX, inQuery("after", text("The last `cursor`."))],
      responses: {
        200: json(
          "What has changed.",
          objectFor<CopyChanges>({
            cluster: CLUSTER,
            cursor: text("For the next request."),
            partial: optional(flag("Whether the token can't read all streams with the prefix.")),
            times: list(integer(), "The time of each group."),
            terms: optional(list(
              list(objectFor<CopiedTermStart>({
                index: integer("The log index of the term's first command."),
                ms: integer("Its time."),
                previous_ms: integer("The time of the command before it."),
              })),
              "Where the latest Raft terms of each group begin. With `after`, only the last one.",
            )),
            complete: flag("False if some changes are forgotten."),
            streams: list(text(), "Streams that have changed."),
            copies: list(text(), "Streams that a restore or a copy has written to."),
            buckets: list(text(), "Buckets whose settings may have changed."),
            subscriptions: flag("Subscriptions may have changed."),
          }),
        ),
      },
    },
  },
  [COPY_PATHS.subscriptions]: {
    GET: {
      id: "listSubscriptionsForCopy",
      purpose: "[Describe subscriptions for a copy](copy.md)",
      ...READING_MANY,
      operation: OPERATION.subscription,
      handle: forPrefix("nothing", listSubscriptions),
      ...FOR_PREFIX,
      responses: {
        200: json(
          "Those that the token covers.",
          objectFor<CopiedSubscriptions>({
            cluster: CLUSTER,
            with_cursors: flag("The token also gets their cursors."),
            has_own: optional(flag("The cluster has a subscription that is or was in use there.")),
            subscriptions: list(anyJson(), "Their settings and streams."),
          }),
        ),
      },
    },
  },
  [COPY_PATHS.quotas]: {
    GET: {
      id: "listQuotas",
      purpose: "[List the quotas of single folders](copy.md)",
      ...READING_MANY,
      operation: OPERATION.bucket_read,
      handle: forPrefix("nothing", listQuotas),
      ...FOR_PREFIX,
      responses: {
        200: json(
          "The folders of the bucket that have a quota of their own.",
          object({
            cluster: CLUSTER,
            quotas: list(
              object({ folder: text("Such as `users/kim/`."), bytes: integer("Its quota.") }),
              "In any order.",
            ),
          }),
        ),
      },
    },
  },
  [COPY_PATHS.resume]: {
    GET: {
      id: "countHolds",
      purpose: "[Count what copies hold](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.subscription,
      handle: forPrefix("manage", resume),
      ...FOR_PREFIX,
      responses: { 200: json("What is held.", HOLDS) },
    },
    POST: {
      id: "resumeCopies",
      purpose: "[Release what copies hold](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.subscription,
      handle: forPrefix("manage", resume),
      ...FOR_PREFIX,
      responses: { 200: json("What was released.", HOLDS) },
    },
  },
  [COPY_PATHS.transfers]: {
    GET: {
      id: "listTransfers",
      purpose: "[List restores and copies](copy.md)",
      ...READING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("nothing", listTransfers),
      ...FOR_PREFIX,
      responses: {
        200: json(
          "The records that overlap the prefix.",
          object({
            cluster: CLUSTER,
            transfers: list(TRANSFER, "The latest first."),
            sources: optional(list(CLUSTER, "The clusters that any streams were copied from.")),
          }),
        ),
      },
    },
    PUT: {
      id: "recordTransfer",
      purpose: "[Record a restore or a copy](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("manage", putTransfer),
      ...FOR_PREFIX,
      body: { content: { "application/json": TRANSFER } },
      responses: DONE,
      errors: ["invalid_json"],
    },
    DELETE: {
      id: "forgetRestore",
      purpose: "[Forget a restore](copy.md)",
      ...CHANGING_MANY,
      operation: OPERATION.other,
      handle: forPrefix("manage", deleteTransfer),
      ...FOR_PREFIX,
      responses: DONE,
    },
  },
};
