import { IF_MATCH, IF_NONE_MATCH } from "../../protocol/mod.ts";
import {
  APPEND,
  APPEND_OR_CLOSE,
  CREATE,
  DELETE,
  MANAGE,
  READ,
  READ_CHECKED_BY_ROUTE,
  type Routes,
  SNAPSHOT,
} from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { append } from "./append.ts";
import { appendBatch } from "./append_batch.ts";
import { bootstrap } from "./bootstrap.ts";
import { describeFolder } from "./bucket_policy.ts";
import { createBucket, deleteBucket, describeBucket, listBuckets, listStreams } from "./buckets.ts";
import type { StreamsContext } from "./context.ts";
import { create, remove } from "./create.ts";
import { head } from "./head.ts";
import { read } from "./read.ts";
import { changeStream } from "./retention.ts";
import { deleteSnapshot, locateSnapshot, publishSnapshot, readSnapshot } from "./snapshots.ts";

/**
 * Routes of streams, their snapshots, and buckets. `/v1/stream/{path}` is another form of
 * `/{bucket}/{stream}`, also for batches.
 */
export const STREAM_ROUTES: Routes<StreamsContext> = {
  "/{bucket}/{stream}": {
    PUT: {
      purpose: "[Create a stream](#create-a-stream) or a [fork](#fork-a-stream)",
      access: CREATE,
      stores: "body",
      open: "briefly",
      operation: OPERATION.create,
      precondition: IF_NONE_MATCH,
      handle: create,
    },
    POST: {
      purpose: "[Append to a stream](#append), or close it",
      access: APPEND_OR_CLOSE,
      stores: "body",
      open: "briefly",
      operation: OPERATION.append,
      precondition: IF_MATCH,
      canWait: true,
      handle: append,
    },
    GET: {
      purpose:
        "[Read a stream](#read), also with [long-poll](#long-poll) or [server-sent events](#server-sent-events)",
      access: READ,
      stores: "nothing",
      open: "if live",
      operation: OPERATION.read,
      handle: read,
    },
    HEAD: {
      purpose: "[Get the metadata of a stream](#get-metadata)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.head,
      handle: head,
    },
    DELETE: {
      purpose: "[Delete a stream](#delete-a-stream)",
      access: DELETE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.delete,
      handle: remove,
    },
    PATCH: {
      purpose: "[Change how much of a stream is kept](#delete-old-messages)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.other,
      handle: changeStream,
    },
  },
  "/{bucket}/{stream}/append-batch": {
    POST: {
      purpose: "[Append a batch](#append-a-batch)",
      access: APPEND,
      stores: "body",
      open: "briefly",
      operation: OPERATION.append_batch,
      precondition: IF_MATCH,
      handle: appendBatch,
    },
  },
  "/{bucket}/{stream}/snapshot": {
    GET: {
      purpose: "[Find the current snapshot](#snapshots)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_read,
      handle: locateSnapshot,
    },
  },
  "/{bucket}/{stream}/snapshot/{offset}": {
    GET: {
      purpose: "[Read a snapshot](#snapshots)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_read,
      handle: readSnapshot,
    },
    PUT: {
      purpose: "[Publish a snapshot](#snapshots)",
      access: SNAPSHOT,
      stores: "body",
      open: "briefly",
      operation: OPERATION.snapshot_publish,
      handle: publishSnapshot,
    },
    DELETE: {
      purpose: "[Delete a snapshot](#snapshots), which is always refused",
      access: SNAPSHOT,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_delete,
      handle: deleteSnapshot,
    },
  },
  "/{bucket}/{stream}/bootstrap": {
    GET: {
      purpose: "[Read the snapshot and all later messages](#bootstrap)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bootstrap,
      handle: bootstrap,
    },
  },
  "/": {
    GET: {
      purpose: "[List buckets](#list-buckets-and-streams)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_list,
      handle: listBuckets,
    },
  },
  "/{bucket}/streams": {
    GET: {
      purpose: "[List streams](#list-buckets-and-streams)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.stream_list,
      handle: listStreams,
    },
  },
  "/{bucket}": {
    PUT: {
      purpose: "[Create a bucket](#buckets)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_create,
      handle: createBucket,
    },
    GET: {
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
    },
    DELETE: {
      purpose: "[Delete an empty bucket](#buckets)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bucket_delete,
      handle: deleteBucket,
    },
  },
};
