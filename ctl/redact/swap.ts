/**
 * Replaces a stream with a masked copy of itself. The copy is built as a hidden draft, and one log
 * entry swaps the two, unless somebody has changed the stream.
 *
 * @module
 */

import type { CapturedStream, CopiedSettings } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import type { Piece } from "../copy/source/pieces.ts";
import { noteOf, originOf } from "../copy/target/progress.ts";
import type { Remote } from "../copy/remote.ts";
import { Changed, Conflict } from "../copy/source/source.ts";
import { StreamCopy } from "../copy/target/stream_copy.ts";
import { Target } from "../copy/target/target.ts";
import { ursulaStream } from "../copy/source/ursula_reader.ts";
import { CliError, messageOf } from "../errors.ts";
import { maskedStream } from "./masked_stream.ts";
import type { Redactable } from "./obstacles.ts";
import type { Secret } from "./secret.ts";

const NEWS = "it has new data, settings or jobs";

/**
 * Presents exactly the inherited settings of a stream as those of its bucket. A copy then has the
 * same settings of its own, even one that equals the bucket's, or if the token can't read that.
 */
class SameBucket extends Target {
  readonly #stream: CapturedStream;

  constructor(remote: Remote, stream: CapturedStream) {
    super(remote);
    this.#stream = stream;
  }

  override bucketOf(): Promise<CopiedSettings> {
    const stream = this.#stream;
    return Promise.resolve({
      max_age: stream.has_own_max_age ? undefined : stream.max_age,
      max_bytes: stream.has_own_max_bytes ? undefined : stream.max_bytes,
      fold: stream.has_own_fold ? undefined : stream.fold,
    });
  }
}

/**
 * Masks a secret in the stream that `found` describes.
 *
 * @throws {CliError} whose message says whether the stream can have been replaced
 */
export async function swap(
  remote: Remote,
  name: string,
  found: Redactable,
  secret: Secret,
  onPiece: (piece: Piece) => void,
): Promise<void> {
  const { stream } = found, target = new SameBucket(remote, stream);
  const run = crypto.randomUUID().slice(-12);
  // With an origin of its own, this command can't take over the snapshot that a concurrent one has
  // put into the draft.
  const origin = originOf(run, name);
  let isSent = false;
  const copy = new StreamCopy({
    source: { ...maskedStream(ursulaStream(remote, name, stream), secret), origin, isExact: true },
    scheduled: [],
    // All jobs are done, which is also what a missing cursor means.
    cursors: stream.work?.cursors.filter(({ adopted }) => adopted.length > 0) ?? [],
    delayedCursors: () => undefined,
    ...{ target, name, run, onPiece },
    ...{ keepsIds: true, isLive: true, wakes: false, retention: "source" },
    beforePublishing: () => void (isSent = true),
  });
  try {
    // An earlier draft was masked for another secret, if at all.
    if (found.has_draft) await target.discardDraft(name);
    await copy.build({ ...found, has_draft: false });
  } catch (error) {
    try {
      // Without its draft, a swap that is still on its way fails.
      await target.discardDraft(name);
      if (isSent && noteOf((await target.describe(name)).stream ?? {}).run === run) return;
    } catch {
      if (isSent) {
        throw new CliError(
          `${messageOf(error)}; the secret may or may not be masked, so run this again`,
        );
      }
    }
    failUnchanged(error);
  }
}

/** Explains a failure that has left the stream as it was. @throws {CliError} */
export function failUnchanged(error: unknown): never {
  const why = error instanceof Changed || error instanceof Conflict
    ? `the stream has changed meanwhile (${detailOf(error)}); stop its writers, and run this again`
    : messageOf(error);
  throw new CliError(`nothing was masked: ${why}`);
}

/** The errors of a copy speak of a source and a target, so prefer what the server has said. */
function detailOf(error: Changed | Conflict): string {
  if (error instanceof Conflict) return "messages were deleted";
  const { cause = error } = error;
  return cause instanceof CallError && cause.code === "offset_mismatch" ? NEWS : messageOf(cause);
}
