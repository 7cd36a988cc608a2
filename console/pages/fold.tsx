import { formatSize } from "../../protocol/values.ts";
import type { FoldFacts } from "../api/folds.ts";
import { readState, type StreamName } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import { hashOf } from "../route.ts";
import { visibleLine } from "../text/visible.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { DownloadButton } from "../ui/download_button.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Placeholder } from "../ui/problem.tsx";
import { ContentView } from "./content_view.tsx";
import { Fact } from "../ui/fact.tsx";

/** The fold of a stream and its progress. Shows nothing without a fold. */
export function FoldProgress(
  { name, fold, onOpen }: { name: StreamName; fold: FoldFacts | undefined; onOpen: () => void },
) {
  if (fold === undefined) return null;
  const { lag_bytes, error } = fold;
  return (
    <>
      <h2>Fold</h2>
      <dl class="facts">
        <Fact name="Function">
          {fold.builtin ?? fold.module}
          {fold.compact ? ", compacts the stream" : ""}
        </Fact>
        <Fact name="Folded">
          {lag_bytes === 0 ? "All messages" : `All but the last ${formatSize(lag_bytes)}`}
        </Fact>
        {error === null ? null : (
          <Fact name="Error">
            <FoldError name={name} error={error} />
          </Fact>
        )}
      </dl>
      <div class="commands">
        <button type="button" onClick={onOpen}>Show the state</button>
      </div>
    </>
  );
}

/** Why a fold has failed, with a link to the message at which it has stopped. */
export function FoldError(
  { name, error }: { name: StreamName; error: NonNullable<FoldFacts["error"]> },
) {
  const offset = Number(error.offset);
  return (
    <p>
      <a href={hashOf({ page: "stream", ...name, from: offset, beside: offset })}>
        Offset {offset}
      </a>
      : <bdi>{visibleLine([error.reason, error.message].filter(Boolean).join(": "))}</bdi>
    </p>
  );
}

/** The state of a stream's fold, which is updated with the stream and the fold. */
export function StateView(
  { name, tail, fold, onDownload, onClose }: {
    readonly name: StreamName;
    readonly tail: number;
    readonly fold: FoldFacts | undefined;
    readonly onDownload: () => void;
    readonly onClose: () => void;
  },
) {
  const { value, error } = useLoaded(
    (signal) => readState(name, signal),
    [name.bucket, name.stream, fold?.builtin ?? fold?.module],
    { version: JSON.stringify([tail, fold?.offset, fold?.error]) },
  );
  if (value === undefined) {
    return (
      <>
        <AsideHeader title="State" onClose={onClose} />
        <Placeholder error={error} isLoading />
      </>
    );
  }
  return (
    <ContentView
      title={`${value.hasFailed ? "Last good state" : "State"} at ${value.offset}`}
      bytes={value.bytes}
      kind={kindOfType(value.contentType)}
      actions={<DownloadButton onClick={onDownload} />}
      onClose={onClose}
    />
  );
}
