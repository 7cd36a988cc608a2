/**
 * Describes the routes for drafts, states and prefixes for OpenAPI. Only `ursulactl` uses them, and
 * `protocol/copy_state.ts` has their nested objects.
 *
 * @module
 */

import { TRANSFER } from "../../../protocol/admin/schemas/backups.ts";
import type { CapturedPath, CopiedSubscriptions, CopyChanges, CopyHolds } from "../../../protocol/mod.ts";
import { type Feature, header, inQuery, json } from "../../openapi/description.ts";
import { anyJson, flag, integer, list, named, object, objectFor, optional, text } from "../../../protocol/schema.ts";
import { ANY_DATA, CERTAIN_TAIL, IF_INCARNATION, NO_STREAM } from "../../openapi/terms.ts";

/** Selects the draft of a stream. */
export const DRAFT: ReturnType<typeof header> = header(
  "Stream-Copy-Draft",
  flag("The request is for the hidden draft in which `ursulactl` builds a copy."),
);


const CLUSTER = text("Differs between clusters, also after a recovery.");
const PREFIX = inQuery(
  "prefix",
  text("Such as `users/` or `users/kim/`. By default, all streams."),
);
const STORED = { 204: { meaning: "It is stored.", headers: CERTAIN_TAIL } };
const DONE = { 204: { meaning: "It is done." } };
const FOR_PREFIX = { parameters: [PREFIX], errors: ["upgrade_unfinished"] } as const;
const HOLDS = named(
  "CopyHolds",
  objectFor<CopyHolds>({
    subscriptions: integer("Copied subscriptions."),
    streams: integer("Streams with open jobs or dead letters, once for each subscription."),
    messages: integer("Scheduled messages."),
  }),
);

/** See the top of this file. */
export const STATE_SCHEMAS: Feature["routes"] = {
  "PUT /{bucket}/{stream}/copy-draft": {
    id: "createDraft",
    details: "The draft has the request's content type, and expires after an hour without a write.",
    responses: STORED,
    errors: ["invalid_content_type", "stream_exists", "upgrade_unfinished"],
  },
  "DELETE /{bucket}/{stream}/copy-draft": {
    id: "deleteDraft",
    parameters: IF_INCARNATION,
    responses: DONE,
    errors: NO_STREAM,
  },
  "GET /{bucket}/{stream}/copy-state": {
    id: "readCopyState",
    parameters: [
      inQuery("since", text("Adds cursors, and the producers and inputs after this `as_of`.")),
      inQuery("after", text("Begins the scheduled messages after this id.")),
      DRAFT,
    ],
    responses: {
      200: json(
        "What is at the path, as of one log entry.",
        objectFor<CapturedPath>({
          cluster: CLUSTER,
          group: integer("The Raft group of the stream."),
          stream: anyJson("The stream with its lineage and its state, or null."),
          has_draft: flag("The path has a draft."),
          is_gone: optional(flag("A deleted stream keeps the path for its forks.")),
          can_extend: flag("A draft can extend the stream. False until an upgrade is finished."),
          can_extend_fork: flag("Replaces `can_extend` if the stream is a fork."),
        }),
      ),
    },
    errors: ["upgrade_unfinished"],
  },
  "POST /{bucket}/{stream}/copy-state": {
    id: "writeCopyStep",
    details: "The first line of the body is JSON with the expected tail and the state to store. " +
      "A JSON array or a batch of messages can follow. One log entry applies all of it.",
    parameters: [DRAFT],
    body: { content: ANY_DATA },
    responses: STORED,
    errors: [
      ...NO_STREAM,
      ...["invalid_content_type", "invalid_json", "too_many_messages", "input_limit"] as const,
      ...["batch_too_large", "batch_truncated", "batch_item_empty", "stream_exists"] as const,
      ...["stream_closed", "content_type_mismatch", "offset_mismatch"] as const,
      ...["subscription_not_found", "upgrade_unfinished"] as const,
    ],
  },
  "GET /__ursula/copy/changes": {
    id: "listChanges",
    ...FOR_PREFIX,
    parameters: [PREFIX, inQuery("after", text("The last `cursor`."))],
    responses: {
      200: json(
        "What has changed.",
        objectFor<CopyChanges>({
          cluster: CLUSTER,
          cursor: text("For the next request."),
          times: list(integer(), "The time of each group."),
          complete: flag("False if some changes are forgotten."),
          streams: list(text(), "Streams that have changed."),
          copies: list(text(), "Streams that a restore or a copy has written to."),
          buckets: list(text(), "Buckets whose settings may have changed."),
          subscriptions: flag("Subscriptions may have changed."),
        }),
      ),
    },
  },
  "GET /__ursula/copy/subscriptions": {
    id: "listSubscriptionsForCopy",
    ...FOR_PREFIX,
    responses: {
      200: json(
        "Those that the token covers.",
        objectFor<CopiedSubscriptions>({
          cluster: CLUSTER,
          with_cursors: flag("The token also gets their cursors."),
          subscriptions: list(anyJson(), "Their settings and streams."),
        }),
      ),
    },
  },
  "GET /__ursula/copy/quotas": {
    id: "listQuotas",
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
  "GET /__ursula/copy/resume": {
    id: "countHolds",
    ...FOR_PREFIX,
    responses: { 200: json("What is held.", HOLDS) },
  },
  "POST /__ursula/copy/resume": {
    id: "resumeCopies",
    ...FOR_PREFIX,
    responses: { 200: json("What was released.", HOLDS) },
  },
  "GET /__ursula/copy/transfers": {
    id: "listTransfers",
    ...FOR_PREFIX,
    responses: {
      200: json(
        "The records that overlap the prefix.",
        object({ cluster: CLUSTER, transfers: list(TRANSFER, "The latest first.") }),
      ),
    },
  },
  "PUT /__ursula/copy/transfers": {
    id: "recordTransfer",
    ...FOR_PREFIX,
    body: { content: { "application/json": TRANSFER } },
    responses: DONE,
    errors: ["invalid_json", "upgrade_unfinished"],
  },
  "DELETE /__ursula/copy/transfers": { id: "forgetRestore", ...FOR_PREFIX, responses: DONE },
};
