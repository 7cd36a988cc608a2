import {
  choice,
  flag,
  integer,
  list,
  named,
  nullable,
  object,
  optional,
  text,
} from "../../protocol/schema.ts";
import { MANAGE, READ, READ_CHECKED_BY_ROUTE, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { header, inPath, inQuery, json, type Parameter } from "../openapi/description.ts";
import { PAGE_LIMIT } from "../openapi/terms.ts";
import { describeFolder } from "./bucket_policy.ts";
import { createBucket, deleteBucket, describeBucket, listBuckets, listStreams } from "./buckets.ts";
import type { StreamsContext } from "./context.ts";
import { SET_RETENTION } from "./schemas.ts";

const POLICY = [
  header(
    "Stream-Default-TTL",
    text("The TTL of new streams without a lifetime, such as `3600` or `7d`, or `none`."),
  ),
  header(
    "Stream-Folder-Quota",
    text("The storage quota of each top-level folder, such as `100MiB`, or `none`."),
  ),
];

const PAGE: readonly Parameter[] = [
  inQuery("prefix", text("Lists only names that start with this.")),
  inQuery("after", text("The `next_cursor` of the previous page.")),
  PAGE_LIMIT,
];

const PAGE_FIELDS = {
  prefix: text("As in the request."),
  next_cursor: nullable(text("Send it as `after` for the next page.")),
  has_more: flag("Whether there is a next page."),
};

const LISTED_STREAM = named(
  "ListedStream",
  object({
    stream_id: text("Its name in the bucket."),
    status: choice(["Open", "Closed"]),
    content_type: text("The type of its data."),
    tail_offset: integer("Its end."),
    bytes: integer("The size of the messages that it still has."),
    created_at_ms: integer("When it was created, in Unix time."),
    last_write_at_ms: integer("When it was last written, in Unix time."),
    messages_for_later: optional(integer("The number of scheduled messages, if there are any.")),
    forked_from: optional(text("The source of a fork, if your token can read it.")),
    fork_offset: optional(integer("Where the fork branches off.")),
  }),
);

/** Routes of buckets and listings. */
export const BUCKET_ROUTES: Routes<StreamsContext> = {
  "/": {
    GET: {
      id: "listBuckets",
      purpose: "[List buckets](#list-buckets-and-streams)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_list,
      handle: listBuckets,
      parameters: PAGE,
      responses: {
        200: {
          meaning: "The buckets that your token covers, by name. Browsers get the console.",
          content: {
            "application/json": named(
              "BucketList",
              object({
                bucket_count: integer("How many this page has."),
                buckets: list(object({ bucket_id: text("Its name.") })),
                ...PAGE_FIELDS,
              }),
            ),
            "text/html": text(),
          },
        },
      },
      errors: ["invalid_limit"],
    },
  },
  "/{bucket}/streams": {
    GET: {
      id: "listStreams",
      purpose: "[List streams](#list-buckets-and-streams)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.stream_list,
      handle: listStreams,
      parameters: [
        ...PAGE,
        inQuery(
          "deleted",
          flag("Lists the deleted streams that forks keep, instead of the others."),
        ),
      ],
      responses: {
        200: json(
          "The streams that your token covers, by name.",
          named(
            "StreamList",
            object({
              bucket_id: text("The name of the bucket."),
              deleted: optional(flag("As in the request.")),
              stream_count: integer("How many this page has."),
              streams: list(LISTED_STREAM),
              ...PAGE_FIELDS,
            }),
          ),
        ),
      },
      errors: ["invalid_limit", "bucket_not_found"],
    },
  },
  "/{bucket}": {
    PUT: {
      id: "createBucket",
      purpose: "[Create a bucket](#buckets)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_create,
      handle: createBucket,
      details: "The bucket's retention policy applies to streams that have none of their own.",
      parameters: [
        inPath(
          "bucket",
          text("4 to 64 characters from `a-z`, `0-9`, `_` and `-`.", {
            pattern: "^[a-z0-9_-]{4,64}$",
            examples: ["demo"],
          }),
        ),
        ...SET_RETENTION,
        ...POLICY,
        inQuery("folder", text("Sets the quota of this top-level folder alone.")),
      ],
      responses: {
        201: { meaning: "The bucket is new.", headers: POLICY },
        200: { meaning: "The bucket exists.", headers: POLICY },
      },
      errors: ["invalid_retention", "bucket_busy", "bucket_not_found"],
    },
    GET: {
      id: "getBucket",
      purpose: "[Describe a bucket](#buckets)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_read,
      handle: describeBucket,
      variant: {
        name: "?folder",
        isAsked: ({ folder }) => folder !== undefined,
        access: READ_CHECKED_BY_ROUTE,
        stores: "nothing",
        open: "briefly",
        operation: OPERATION.bucket_read,
        handle: describeFolder,
      },
      parameters: [
        inQuery(
          "folder",
          text("Returns the usage and the quota of this top-level folder instead."),
        ),
      ],
      responses: {
        200: json(
          "The bucket.",
          named(
            "Bucket",
            object({
              bucket_id: text("Its name."),
              folder: optional(text("The folder that was asked for.")),
              streams: integer("How many streams it has."),
              bytes: integer("The size of their messages, or what counts for the folder's quota."),
              default_ttl: optional(integer("Its `Stream-Default-TTL`.")),
              folder_quota: optional(integer("Its `Stream-Folder-Quota`, or that of the folder.")),
              max_age: optional(integer("Its `Stream-Max-Age`.")),
              max_bytes: optional(integer("Its `Stream-Max-Bytes`.")),
              erased_within_ms: optional(
                integer(
                  "With `--erase-interval`: how long deleted data can stay on disks and in backups.",
                ),
              ),
              old_data: optional(
                list(
                  text(),
                  "Locations of leftover data that no deletion reaches. With these, there is no " +
                    "`erased_within_ms`.",
                ),
              ),
            }),
          ),
        ),
      },
      errors: ["bucket_not_found"],
    },
    DELETE: {
      id: "deleteBucket",
      purpose: "[Delete an empty bucket](#buckets)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_delete,
      handle: deleteBucket,
      responses: { 204: { meaning: "The bucket is deleted." } },
      errors: ["bucket_not_found", "bucket_not_empty", "bucket_busy"],
    },
  },
};
