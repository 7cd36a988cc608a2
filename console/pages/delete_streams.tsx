import { useEffect, useRef, useState } from "preact/hooks";
import type { Deletion, ListedStream } from "../../client/mod.ts";
import { ignoreErrors } from "../../client/errors.ts";
import { partialDeletionOf } from "../../client/resources/listing.ts";
import { formatSize } from "../../protocol/values.ts";
import { ursula } from "../api/server.ts";
import { goTo } from "../route.ts";
import { formatTime, plural } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Dialog, Field } from "../ui/dialog.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { explainError } from "../ui/problem.tsx";
import { NameInput } from "../ui/name_input.tsx";

/** How many of the streams that forks keep are named. */
const KEPT_SHOWN = 10;

/** What a deletion has done. */
type Outcome = Deletion & { readonly isBucketGone: boolean };

/** Deletes the streams below a prefix, or a bucket with all its streams. */
export function DeleteStreams(
  { bucket, onChange, onClose }: { bucket: string; onChange: () => void; onClose: () => void },
) {
  const [prefix, setPrefix] = useState("");
  const [deleted, setDeleted] = useState<number | undefined>(undefined);
  const [result, setResult] = useState<Outcome | undefined>(undefined);
  const [confirmation, setConfirmation] = useState("");
  const [recounted, setRecounted] = useState<readonly ListedStream[] | undefined>(undefined);
  const outcome = useRef<Outcome | undefined>(undefined);
  const closing = useRef(new AbortController()).current;
  useEffect(() => () => closing.abort(), []);
  const list = (signal: AbortSignal) =>
    Array.fromAsync(ursula.bucket(bucket).streams({ prefix, signal }));
  const { value: counted, error, reload } = useLoaded(list, [bucket, prefix]);
  const found = recounted ?? counted;
  const count = found?.length ?? 0;
  const isWhole = prefix === "";
  const askAgain = (streams?: readonly ListedStream[]) => {
    setRecounted(streams);
    setConfirmation("");
    setDeleted(undefined);
  };
  const confirm = async () => {
    if (found === undefined) throw new Error("Nothing was deleted. Check the count first.");
    if (count === 0 && !isWhole) throw new Error("There is nothing to delete.");
    if (count > 0 && isWhole && confirmation !== bucket) {
      throw new Error("Enter the name of the bucket to delete all its streams.");
    }
    if (!isWhole && confirmation.replace(/[,\s]/g, "") !== String(count)) {
      throw new Error("Enter the number of streams to delete them.");
    }
    // Only ask once more, or streams that are created all the time could never be deleted.
    const now = recounted ?? await list(closing.signal);
    if (now.length <= count) return;
    askAgain(now);
    throw new Error("More streams were created meanwhile. Confirm again.");
  };
  const remove = async () => {
    await confirm();
    const done = await ursula.bucket(bucket)
      .deleteStreams({ prefix, signal: closing.signal, onProgress: setDeleted })
      .catch(partialDeletionOf)
      .finally(() => {
        askAgain();
        reload();
        onChange();
      });
    const [first] = done.left;
    if (first !== undefined) {
      askAgain(done.left);
      const why = first.error === undefined
        ? "It was created meanwhile."
        : explainError(first.error);
      throw new Error(
        `${plural(done.left.length, "stream")} left, such as ${visibleLine(first.name)}. ${why}`,
      );
    }
    // The server refuses this while forks keep streams of the bucket.
    const expected = done.keptForForks ?? done.forksUnchecked ? ["bucket_not_empty" as const] : [];
    const isBucketGone = isWhole &&
      await ignoreErrors(expected, ursula.bucket(bucket).delete()) !== undefined;
    if (isBucketGone && done.deleted === 0) goTo({ page: "buckets" });
    else outcome.current = { ...done, isBucketGone };
  };
  if (result !== undefined) {
    const leave = () => result.isBucketGone ? goTo({ page: "buckets" }) : onClose();
    return (
      <Dialog key="done" title={`${plural(result.deleted, "stream")} deleted`} onClose={leave}>
        <p>{aboutCopies(result)}</p>
        {isWhole && !result.isBucketGone
          ? <p>The bucket stays while forks keep streams of it.</p>
          : null}
      </Dialog>
    );
  }
  const bytes = found?.reduce((sum, stream) => sum + stream.bytes, 0) ?? 0;
  return (
    <Dialog
      title={isWhole ? `Delete the bucket ${visibleLine(bucket)}?` : "Delete these streams?"}
      action={isWhole ? "Delete bucket" : "Delete streams"}
      isDanger
      onAction={remove}
      // The dialog also closes after its action.
      onClose={() => outcome.current === undefined ? onClose() : setResult(outcome.current)}
    >
      <Field label="Only names that start with" hint="Leave it empty to delete the whole bucket.">
        <NameInput
          placeholder="kim/"
          value={prefix}
          onChange={(prefix) => {
            setPrefix(prefix);
            askAgain();
          }}
        />
      </Field>
      <p role="status">
        {deleted !== undefined
          ? `${plural(deleted, "stream")} deleted.`
          : found === undefined
          ? error === undefined ? "Counting…" : explainError(error)
          : count === 0
          ? isWhole ? "The bucket is empty." : "No stream has such a name."
          : `This deletes ${plural(count, "stream")} with ${formatSize(bytes)}, such as ${
            visibleLine(found[0]?.name ?? "")
          }.`}
      </p>
      {count > 0
        ? (
          <Field label={`${isWhole ? "Name of the bucket" : "Number of streams"}, to confirm`}>
            <NameInput value={confirmation} onChange={setConfirmation} />
          </Field>
        )
        : null}
    </Dialog>
  );
}

/** Says what still keeps the deleted data, or when it will be erased. */
function aboutCopies({ keptForForks: kept, forksUnchecked, oldData, erasedBy }: Deletion): string {
  if (kept !== undefined) {
    const names = kept.slice(0, KEPT_SHOWN).map((name) => visibleLine(name)).join(", ");
    return `Forks keep all data of ${plural(kept.length, "deleted stream")}: ${names}` +
      `${
        kept.length > KEPT_SHOWN ? " and more" : ""
      }. To erase it, delete the forks and their forks.`;
  }
  if (forksUnchecked !== undefined) {
    return `Couldn't check whether forks keep the data. ${explainError(forksUnchecked)}`;
  }
  if (oldData !== undefined) {
    return "Leftover data of the cluster can keep them indefinitely. ursulactl status shows " +
      "where it is.";
  }
  return erasedBy === undefined
    ? "Deleted data stays on disks and in backups indefinitely. To set a deadline, start the " +
      "nodes with --erase-interval."
    : `The data will be erased from disks and automatic backups by ${
      formatTime(erasedBy.getTime())
    }.`;
}
