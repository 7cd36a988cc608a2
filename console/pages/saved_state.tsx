import { formatSize } from "../../protocol/values.ts";
import { readSaved, type SavedKind, type SavedState } from "../api/snapshots.ts";
import type { StreamName } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import { visibleLine } from "../text/visible.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { DownloadButton } from "../ui/download_button.tsx";
import { Fact } from "../ui/fact.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Placeholder } from "../ui/problem.tsx";
import { ContentView } from "./content_view.tsx";

const TITLES: Readonly<Record<SavedKind, string>> = {
  snapshot: "Snapshot",
  checkpoint: "Checkpoint",
};
/** As much as the state of a fold can have. */
const SHOWN_BYTES_MAX = 16 * 1024 * 1024;

/** A snapshot or checkpoint in a stream's details. Shows nothing without one. */
export function SavedFacts(
  { kind, saved, onOpen }: {
    readonly kind: SavedKind;
    readonly saved: SavedState | undefined;
    readonly onOpen: () => void;
  },
) {
  if (saved === undefined) return null;
  return (
    <>
      <h2>{TITLES[kind]}</h2>
      <dl class="facts">
        <Fact name="Offset">{saved.offset}</Fact>
        <Fact name="Content type">{visibleLine(saved.contentType)}</Fact>
        <Fact name="Size">{formatSize(saved.length)}</Fact>
      </dl>
      <div class="commands">
        <button type="button" onClick={onOpen}>{`Show the ${kind}`}</button>
      </div>
    </>
  );
}

/** The content of a snapshot or checkpoint, which follows the current one. */
export function SavedView(
  { name, kind, current, onDownload, onClose }: {
    readonly name: StreamName;
    readonly kind: SavedKind;
    /** What the page last heard of it. */
    readonly current: SavedState | undefined;
    readonly onDownload: () => void;
    readonly onClose: () => void;
  },
) {
  const { value, error } = useLoaded(
    async (signal) => {
      const saved = await readSaved(name, kind, SHOWN_BYTES_MAX, signal);
      if (saved === undefined) throw new Error(`the stream has no ${kind}`);
      return saved;
    },
    [name.bucket, name.stream, kind, current === undefined],
    { version: current?.version },
  );
  if (value === undefined) {
    return (
      <>
        <AsideHeader title={TITLES[kind]} onClose={onClose} />
        <Placeholder error={error} isLoading />
      </>
    );
  }
  const { offset, contentType, length, bytes } = value;
  const isCut = bytes.length < length;
  return (
    <>
      <ContentView
        title={`${TITLES[kind]} at ${offset}`}
        detail={formatSize(length)}
        bytes={bytes}
        kind={kindOfType(contentType)}
        actions={<DownloadButton onClick={onDownload} />}
        onClose={onClose}
      />
      {isCut ? <p class="remark">These are its first {formatSize(bytes.length)}.</p> : null}
    </>
  );
}
