/**
 * Refuses streams that a masked copy can't replace without a loss, or without leaving the secret
 * readable.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { pathsOf } from "../../client/encoding/path.ts";
import {
  type CapturedPath,
  type CapturedStream,
  STREAM_SNAPSHOT_OFFSET,
} from "../../protocol/mod.ts";
import { uncached } from "../copy/source/protocol_reader.ts";
import type { Remote } from "../copy/remote.ts";
import { capturePath, subscriptionsIn } from "../copy/source/ursula_reader.ts";
import { CliError } from "../errors.ts";
import type { Secret } from "./secret.ts";

/** A shorter secret can be in a random id by chance. */
const DISTINCT_BYTES_MIN = 6;
/** The name of a state that a WebAssembly fold has stored. */
const MODULE_DIGEST = /^[0-9a-f]{64}$/;

/** A path whose stream can be redacted. */
export type Redactable = CapturedPath & { readonly stream: CapturedStream };

/** Returns a stream with all its state. @throws {CliError} if it can't be redacted */
export async function captureRedactable(
  remote: Remote,
  name: string,
  secret: Secret,
): Promise<Redactable> {
  const found = await capturePath(remote, name, { since: "all" }), { stream } = found;
  if (found.is_gone) throw new CliError("it is deleted, but forks keep its data; delete them");
  if (stream === null) throw new CliError("there is no such stream");
  const obstacle = obstacleInData(stream) ?? obstacleInWork(stream) ??
    obstacleInMetadata(name, stream, secret) ?? await obstacleInSnapshot(remote, name, stream);
  if (obstacle !== undefined) throw new CliError(obstacle);
  return { ...found, stream };
}

function obstacleInData(stream: CapturedStream): string | undefined {
  const { fold, base, offsets, first_position } = stream;
  if (stream.has_forks) return "it has forks, which share its data; delete them first";
  if (stream.is_fork) return "it is a fork, which shares its source's data; delete it instead";
  if (fold?.builtin === "yjs" || base?.fold === "yjs") {
    return "it is a Yjs document, which masking could break; see docs/folds.md#version-history";
  }
  if (base !== undefined && (fold?.module !== undefined || MODULE_DIGEST.test(base.fold ?? ""))) {
    return "it has a stored state of a WebAssembly fold, which can hold the secret in any form";
  }
  if (stream.omitted_fold !== undefined) {
    return "it keeps the state of an earlier fold, which would be lost";
  }
  // A new stream only has offsets of the latest recovery.
  if (offsets.some(({ to, shift }) => to > first_position && shift !== offsets.at(-1)?.shift)) {
    return "it has messages from before a recovery, whose offsets would change; " +
      "copy it to another name, redact the copy, and delete this stream";
  }
}

function obstacleInWork(stream: CapturedStream): string | undefined {
  if (stream.work === undefined) {
    return "the token needs the write scope and the permission manage, to see the stream's jobs";
  }
  for (const { subscription, position, letters } of stream.work.cursors) {
    const id = subscription.replace(/^\//, "");
    if (letters.length > 0) {
      return `the subscription ${id} has dead letters for it; retry or discard them first`;
    }
    if (position < stream.tail_position) {
      return `the subscription ${id} has open jobs in it; let them finish first`;
    }
  }
  if (stream.has_pending_snapshot) return "it has a pending snapshot; wait until that is published";
  if (stream.messages_for_later > 0) {
    return "it has scheduled messages; wait for them, or cancel them with ursulactl later";
  }
}

function obstacleInMetadata(
  name: string,
  { content_type, base, seq, work }: CapturedStream,
  secret: Secret,
): string | undefined {
  if (secret.length < DISTINCT_BYTES_MIN) return undefined;
  const places = {
    "its name": [name],
    "a content type": [content_type, base?.content_type],
    "its Stream-Seq": [seq],
    "the id of a producer": [work?.closed_by, ...work?.producers ?? []].map((one) => one?.id),
    "the name of an input": work?.inputs.flatMap(({ input, owner }) => [input, owner]) ?? [],
  };
  const [place] = Object.entries(places)
    .find(([, texts]) => secret.findIn(Buffer.from(texts.join("\0"))).length > 0) ?? [];
  return place && `the secret is in ${place}, which can't be masked; delete the stream instead`;
}

/** A description leaves out a snapshot that the stream's fold doesn't start from. */
async function obstacleInSnapshot(
  remote: Remote,
  name: string,
  { fold, base }: CapturedStream,
): Promise<string | undefined> {
  if (fold === undefined || base?.content_type !== undefined) return undefined;
  const path = uncached(pathsOf(name).flat, { offset: "now" });
  const { headers } = await remote.send(path, { method: "HEAD" });
  if (!headers.has(STREAM_SNAPSHOT_OFFSET)) return undefined;
  return "it has a snapshot that its fold doesn't use, which would be lost";
}

/**
 * Returns the dead-letter streams of a stream's subscriptions. Even a resolved letter stays there,
 * and its error can quote a message.
 *
 * @throws {CliError} if the token may not see one of the subscriptions
 */
export async function deadLetterStreamsOf(
  remote: Remote,
  name: string,
  { work }: CapturedStream,
): Promise<string[]> {
  if (!work?.cursors.length) return [];
  const { subscriptions } = await subscriptionsIn(remote, name);
  const names = work.cursors.flatMap(({ subscription }) => {
    const found = subscriptions.find(({ id }) => id === subscription);
    if (found !== undefined) return found.dead_letter_stream ?? [];
    throw new CliError(
      "the token may not use all subscriptions of the stream; use one for all buckets",
    );
  });
  return [...new Set(names)].filter((other) => other !== name);
}
