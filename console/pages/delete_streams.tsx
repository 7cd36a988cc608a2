import { useEffect, useRef, useState } from "preact/hooks";
import type { Deletion, ListedStream } from "../../client/mod.ts";
import { formatSize } from "../../protocol/values.ts";
import { deleteCounted, type Outcome } from "../api/deletion.ts";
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

/** Counts the streams below a prefix or of a whole bucket, and deletes those. */
export function DeleteStreams(
  { bucket, onChange, onClose }: { bucket: string; onChange: () => void; onClose: () => void },
) {
  const [prefix, setPrefix] = useState("");
  const [isAsking, setAsking] = useState(true);
  // While an attempt runs, the value of `deleted`.
  const [progress, setProgress] = useState<number | undefined>(undefined);
  const [failure, setFailure] = useState("");
  const [result, setResult] = useState<Outcome | undefined>(undefined);
  const [confirmation, setConfirmation] = useState("");
  const [recounted, setRecounted] = useState<readonly ListedStream[] | undefined>(undefined);
  // The number of streams that all attempts have deleted.
  const deleted = useRef(0);
  const hasBegun = useRef(false);
  const cancelling = useRef(new AbortController()).current;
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
  };
  const confirm = async (): Promise<readonly ListedStream[]> => {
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
    if (now.length <= count) return found;
    askAgain(now);
    throw new Error("More streams were created meanwhile. Confirm again.");
  };
  const remove = async () => {
    const confirmed = await confirm();
    const before = deleted.current;
    const onProgress = (count: number) => setProgress(deleted.current = before + count);
    hasBegun.current = true;
    onProgress(0);
    try {
      const done = await deleteCounted(bucket, prefix, confirmed, {
        stop: cancelling.signal,
        signal: closing.signal,
        onProgress,
      }).finally(askAgain);
      const refused = done.left.filter(({ error }) => error !== undefined);
      const [first] = refused;
      if (first !== undefined) {
        askAgain(refused);
        throw new Error(
          `${plural(refused.length, "stream")} left, such as ${visibleLine(first.name)}. ` +
            explainError(first.error),
        );
      }
      if (done.isBucketGone && deleted.current === 0) goTo({ page: "buckets" });
      else setResult(done);
    } catch (error) {
      hasBegun.current = deleted.current > 0;
      setProgress(undefined);
      setFailure(explainError(error));
      throw error;
    } finally {
      reload();
      onChange();
    }
  };
  // The dialog also closes after its action.
  const end = () => {
    cancelling.abort();
    if (hasBegun.current) setAsking(false);
    else onClose();
  };
  if (!isAsking) {
    const gone = `${plural(deleted.current, "stream")} deleted`;
    const isStopping = progress !== undefined && result === undefined;
    const leave = () => result?.isBucketGone ? goTo({ page: "buckets" }) : onClose();
    return (
      <Dialog key="done" title={isStopping ? "Stopping…" : gone} onClose={leave}>
        {result !== undefined
          ? <Result outcome={result} isWhole={isWhole} />
          : <p>{isStopping ? `${gone} so far.` : failure}</p>}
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
      onClose={end}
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
        {progress !== undefined
          ? `${plural(progress, "stream")} deleted.`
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

/** Says what is left after a deletion. */
function Result({ outcome, isWhole }: { outcome: Outcome; isWhole: boolean }) {
  const { left, isCancelled, isBucketGone } = outcome;
  const [first] = left;
  const why = isCancelled
    ? "The deletion was cancelled."
    : "Streams that were created after the count weren't deleted.";
  return (
    <>
      {first === undefined
        ? null
        : <p>{why} {plural(left.length, "stream")} left, such as {visibleLine(first.name)}.</p>}
      <p>{aboutCopies(outcome)}</p>
      {isWhole && !isBucketGone
        ? <p>The bucket stays{first || isCancelled ? "" : " while forks keep streams of it"}.</p>
        : null}
    </>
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
