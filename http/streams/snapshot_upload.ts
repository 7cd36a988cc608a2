/**
 * Publishes a StreamSnapshot, or saves a checkpoint. Both are read, checked and stored alike.
 *
 * @module
 */

import { createHash } from "node:crypto";
import {
  agreedIncarnation,
  type ErrorCode,
  parseEventId,
  type Query,
  renderError,
  type Route,
  STREAM_SNAPSHOT_OFFSET,
} from "../../protocol/mod.ts";
import { DEFAULT_CONTENT_TYPE, positionAt } from "../../stream/mod.ts";
import type { Handling } from "../action.ts";
import type { Exchange } from "../exchange.ts";
import { offsetText } from "../offsets.ts";
import { type Reply, respond, respondError, respondFailure, tailHeaders } from "../reply.ts";
import type { SnapshotsContext } from "./context.ts";
import { readSnapshotBody } from "./snapshot_body.ts";
import { SnapshotCheck, type StateKind } from "./snapshot_check.ts";
import { parseSnapshotOffset, respondInvalidOffset } from "./snapshots.ts";
import { unexpectedResult } from "./write_reply.ts";
import { contentTypeProblem, isMediaType } from "./write_request.ts";

/**
 * The digests of the errors that `curl -o` saves instead of a fold's state. As a snapshot, one would
 * replace that state and its messages for good.
 */
const STATE_ERRORS: ReadonlySet<string> = new Set(
  (["fold_failed", "fold_behind"] as const).map((code) =>
    createHash("sha256").update(renderError(code)).digest("base64")
  ),
);

/** The messages that differ from those in the table of errors. */
const MESSAGES: Readonly<Record<StateKind, Partial<Record<ErrorCode, string>>>> = {
  snapshot: {
    empty_body: "the snapshot is empty, which would reset the stream's fold: send the state",
  },
  checkpoint: {
    empty_body: "the checkpoint is empty: send the state, or use DELETE …/checkpoint",
    snapshot_beyond_tail: "the offset of the checkpoint is past the end of the stream",
    snapshot_conflict: "the stream has a checkpoint at a later offset",
  },
};

/** Returns the handler of `PUT …/snapshot/{offset}` or `PUT …/checkpoint/{offset}`. */
export function uploadOf(kind: StateKind): Handling<SnapshotsContext>["handle"] {
  return (context, exchange, route, query) => upload(kind, context, exchange, route, query);
}

async function upload(
  kind: StateKind,
  context: SnapshotsContext,
  { fields, request }: Exchange,
  route: Route,
  query: Query,
): Promise<Reply> {
  const offset = parseSnapshotOffset(route.offset);
  if (offset === undefined) return respondInvalidOffset();
  const contentType = fields.contentType ?? DEFAULT_CONTENT_TYPE;
  if (!isMediaType(contentType)) {
    return respondError("invalid_content_type", {}, contentTypeProblem(contentType));
  }
  const { bodies, settings } = context, isCheckpoint = kind === "checkpoint";
  // Hash and check each block when it arrives. Doing it all at once would delay other requests.
  const hash = createHash("sha256");
  const check = new SnapshotCheck(fields.contentType, kind);
  const blocks = await readSnapshotBody(context, request, settings.snapshotBytesMax, (block) => {
    hash.update(check.add(block));
  });
  if ("status" in blocks) return blocks;
  const { pieces, length } = check, problem = check.end();
  if (isCheckpoint && length === 0) {
    return respondError("empty_body", {}, { message: MESSAGES[kind].empty_body });
  }
  if (problem !== undefined && !problem.isForJsonStream) {
    return respondError(problem.error, {}, problem);
  }
  if (STATE_ERRORS.has(hash.copy().digest("base64"))) {
    const message = `the ${kind} is an error response, not a state: for the last good state of a ` +
      "fold, repeat GET …/state with Prefer: handling=lenient";
    return respondError("bad_request", {}, { message });
  }
  // A checkpoint can be saved again with only another type, and then needs another entity tag.
  const digest = hash.update(isCheckpoint ? contentType : "").digest("base64");
  return await bodies.budget.hold(length, async () => {
    let incarnation = agreedIncarnation(
      query.incarnation ?? fields.incarnation,
      parseEventId(route.offset).incarnation,
    );
    if (problem !== undefined) {
      const found = await context.snapshots.find(route.key, incarnation, false);
      if (!("group" in found)) return respondFailure(found);
      if (found.facts.json) return respondError(problem.error, {}, problem);
      // A JSON stream may take this one's place meanwhile.
      incarnation = found.facts.incarnation;
    }
    const result = await context.snapshots.publish({
      key: route.key,
      incarnation,
      offset,
      contentType,
      pieces,
      length,
      digest,
      isCheckpoint,
    });
    if ("ok" in result) {
      if (result.ok !== "published") throw unexpectedResult(result.ok);
      const { facts } = result;
      const headers = tailHeaders(facts);
      if (result.isPending) return respond(202, headers);
      headers[STREAM_SNAPSHOT_OFFSET] = offsetText(facts, positionAt(facts.gaps, offset));
      return respond(204, headers);
    }
    if ("unavailable" in result) return respondFailure(result);
    const message = MESSAGES[kind][result.refused];
    if (message === undefined) return respondFailure(result);
    return respondError(result.refused, result.facts ? tailHeaders(result.facts) : {}, { message });
  });
}
