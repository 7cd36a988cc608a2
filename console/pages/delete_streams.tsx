import { useEffect, useRef, useState } from "preact/hooks";
import type { Deletion } from "../../client/mod.ts";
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

/** Deletes the streams below a prefix, or a bucket with all its streams. */
export function DeleteStreams({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [prefix, setPrefix] = useState("");
  const [deleted, setDeleted] = useState<number | undefined>(undefined);
  const [result, setResult] = useState<Deletion | undefined>(undefined);
  const [confirmation, setConfirmation] = useState("");
  const outcome = useRef<Deletion | undefined>(undefined);
  const closing = useRef(new AbortController()).current;
  useEffect(() => () => closing.abort(), []);
  const { value: preview, error } = useLoaded(
    (signal) => ursula.bucket(bucket).deleteStreams({ prefix, dryRun: true, signal }),
    [bucket, prefix],
  );
  const isWhole = prefix === "";
  const count = preview?.left.length ?? 0;
  const remove = async () => {
    if (preview === undefined) throw new Error("Wait until the streams are counted.");
    if (isWhole && count > 0 && confirmation !== bucket) {
      throw new Error("Enter the name of the bucket to delete all its streams.");
    }
    const done = await ursula.bucket(bucket)
      .deleteStreams({ prefix, signal: closing.signal, onProgress: setDeleted })
      .catch(partialDeletionOf);
    const [first] = done.left;
    if (first !== undefined) {
      const why = first.error === undefined
        ? "It was created meanwhile."
        : explainError(first.error);
      throw new Error(
        `${plural(done.left.length, "stream")} left, such as ${visibleLine(first.name)}. ${why}`,
      );
    }
    if (isWhole) await ursula.bucket(bucket).delete();
    if (isWhole && done.deleted === 0) goTo({ page: "buckets" });
    else outcome.current = done;
  };
  if (result !== undefined) {
    const leave = () => isWhole ? goTo({ page: "buckets" }) : onClose();
    return (
      <Dialog key="done" title={`${plural(result.deleted, "stream")} deleted`} onClose={leave}>
        <p>
          {result.oldData !== undefined
            ? "Leftover data of the cluster can keep them indefinitely. ursulactl status shows " +
              "where it is."
            : result.erasedBy === undefined
            ? "Deleted data stays on disks and in backups indefinitely. To set a deadline, start " +
              "the nodes with --erase-interval."
            : "The data will be erased from disks and automatic backups by " +
              `${formatTime(result.erasedBy.getTime())}.`}
        </p>
      </Dialog>
    );
  }
  const bytes = preview?.left.reduce((sum, stream) => sum + stream.bytes, 0) ?? 0;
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
        <NameInput placeholder="kim/" value={prefix} onChange={setPrefix} />
      </Field>
      <p role="status">
        {deleted !== undefined
          ? `${plural(deleted, "stream")} deleted.`
          : error !== undefined
          ? explainError(error)
          : preview === undefined
          ? "Counting…"
          : count === 0
          ? isWhole ? "The bucket is empty." : "No stream has such a name."
          : `This deletes ${plural(count, "stream")} with ${formatSize(bytes)}, such as ${
            visibleLine(preview.left[0]?.name ?? "")
          }.`}
      </p>
      {isWhole && count > 0
        ? (
          <Field label="Name of the bucket, to confirm">
            <NameInput value={confirmation} onChange={setConfirmation} />
          </Field>
        )
        : null}
    </Dialog>
  );
}
