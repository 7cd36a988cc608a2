import { bucketPath, pathsOf } from "../../client/encoding/path.ts";
import { type CapturedStream, formatSize } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import type { Piece } from "../copy/source/pieces.ts";
import type { Remote } from "../copy/remote.ts";
import type { SourceStream } from "../copy/source/source.ts";
import { describePath, ursulaStream } from "../copy/source/ursula_reader.ts";
import { CliError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import { plural } from "../output.ts";
import { dropCheckpoint } from "../redact/checkpoint.ts";
import { maskedStream } from "../redact/masked_stream.ts";
import { captureRedactable, deadLetterStreamsOf } from "../redact/obstacles.ts";
import { PatientRemote } from "../redact/patient_remote.ts";
import { checkRetryErrors } from "../redact/retry_errors.ts";
import { Secret } from "../redact/secret.ts";
import { failUnchanged, swap } from "../redact/swap.ts";
import { shellWord } from "../shell.ts";
import { parseStreamName } from "../streams.ts";
import { flag, type Verb } from "../verb.ts";
import { aboutCopies } from "./rm.ts";

const NOT_FOUND =
  "a secret that is split over JSON messages, or encoded in another way, isn't found";

type OnPiece = (piece: Piece) => void;

/** Options of {@linkcode redact}. */
export interface RedactOptions {
  /** Mask the secret, instead of only counting the matches. */
  readonly yes?: boolean;
  /** Accept matches in binary data. */
  readonly binary?: boolean;
}

export const REDACT_VERB: Verb = {
  synopsis: "redact <stream>",
  description: "replace the secret on standard input with * in a stream",
  options: [
    flag(
      "--yes",
      "mask it, which makes running readers and writers fail; without this, only count",
    ),
    flag("--binary", "accept matches in binary data, which masking can make unreadable for good"),
  ],
  run: redact,
};

/** Masks the secret on standard input in a stream's messages, and in its snapshot or fold state. */
async function redact(
  context: Context,
  name: string,
  { yes = false, binary = false }: RedactOptions,
): Promise<void> {
  const { machine, screen } = context, { bucket, key } = parseStreamName(name);
  pathsOf(key); // throws for an invalid name
  context.refuseManifestFromStdin();
  const urls = (await context.addresses()).map(({ httpUrl }) => httpUrl);
  const remote = new PatientRemote(urls, context.token), secret = await Secret.read(machine);
  using _command = new LongCommand(context, {
    nextStep: () => "all matches are masked, or none; run this again to be sure",
  });
  const progress = (done: string, size = 0): OnPiece => ({ bytes }) =>
    screen.progress(`${formatSize(size += bytes.length)} ${done}`);

  const found = await captureRedactable(remote, key, secret).catch(failUnchanged);
  const checking = { binary, usesCmd: machine.usesCmd, onPiece: progress("searched") };
  const matches = await check(remote, key, found.stream, secret, checking)
    .catch(failUnchanged);
  // With a match, the checkpoint goes with the old stream.
  if (matches === 0) {
    const hadCheckpoint = await dropCheckpoint(remote, key, { isDryRun: !yes });
    const done = yes
      ? "its checkpoint isn't searched, and was deleted"
      : "its checkpoint isn't searched; to delete it, add --yes";
    throw new CliError(
      `nothing was masked: found no match; ${NOT_FOUND}${hadCheckpoint ? `; ${done}` : ""}`,
    );
  }
  const result = { stream: `/${key}`, matches, masked: yes };
  const places = plural(matches, "place");
  if (!yes) {
    await screen.result(result);
    await screen.line(
      `the secret is in ${places}; to mask it, add --yes, which makes running readers and writers fail`,
    );
    return await screen.line(NOT_FOUND);
  }

  await swap(remote, key, found, secret, progress("copied"));
  // A token for some of the streams may not read the bucket.
  const about: { erased_within_ms?: number; old_data?: string[] } = await remote
    .json<object>(bucketPath(bucket)).catch(() => ({}));
  const { erased_within_ms: ms, old_data: oldData } = about;
  const erasedBy = ms === undefined ? undefined : new Date(Date.now() + ms);
  await screen.result({ ...result, erased_by: erasedBy, old_data: oldData });
  await screen.line(
    `masked the secret in ${places}; running readers and writers fail, and must start again`,
  );
  await screen.line(NOT_FOUND);
  await screen.line(
    oldData === undefined
      ? `the old messages are deleted; ${aboutCopies(erasedBy)}`
      : `leftover data of the cluster can keep the secret indefinitely: ${oldData.join("; ")}`,
  );
  const { fold, has_own_fold } = found.stream;
  if (has_own_fold && fold?.module !== undefined) {
    await screen.note("the fold's module can have a new digest; to bind it again, replace it");
  }
}

/**
 * Returns the number of matches.
 *
 * @throws {CliError} unless masking them removes the secret, and leaves the rest readable
 */
async function check(
  remote: Remote,
  name: string,
  stream: CapturedStream,
  secret: Secret,
  { binary, usesCmd, onPiece }: { binary: boolean; usesCmd?: boolean; onPiece: OnPiece },
): Promise<number> {
  const hasSecret = async (source: SourceStream): Promise<boolean> =>
    (await search(source, secret, onPiece)).matches > 0;
  for (const other of await deadLetterStreamsOf(remote, name, stream)) {
    const { stream: letters } = await describePath(remote, other);
    if (letters && await hasSecret(ursulaStream(remote, other, letters))) {
      const word = shellWord(`/${other}`, usesCmd);
      throw new CliError(`dead letters quote the secret; redact ${word} first`);
    }
  }
  await checkRetryErrors(remote, name, stream, secret);
  const plain = ursulaStream(remote, name, stream);
  const { matches, isInBinary } = await search(plain, secret, onPiece);
  if (isInBinary && !binary) {
    throw new CliError(
      "the secret is in binary data, such as a document with checksums, which masking can make " +
        "unreadable for good; remove it with the program that wrote it and store the result as a " +
        "new stream, or add --binary to mask it anyway",
    );
  }
  if (matches > 0 && secret.hasStars && await hasSecret(maskedStream(plain, secret))) {
    throw new CliError("the masks would form the secret again; leave out the * at its ends");
  }
  return matches;
}

async function search(
  plain: SourceStream,
  secret: Secret,
  onPiece: OnPiece,
): Promise<{ matches: number; isInBinary: boolean }> {
  const masked = maskedStream(plain, secret), { base, first_offset } = plain.description;
  if (base !== undefined) await masked.base();
  for await (const piece of masked.read(first_offset)) onPiece(piece);
  const { inMessages, inBase, isInBinary } = masked.matches;
  return { matches: inMessages + inBase, isInBinary };
}
