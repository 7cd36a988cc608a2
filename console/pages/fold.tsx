import { useRef } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { readFold } from "../api/folds.ts";
import { readState, type StreamName } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import { visibleLine } from "../text/visible.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Placeholder } from "../ui/problem.tsx";
import { ContentView } from "./content_view.tsx";
import { Fact } from "../ui/fact.tsx";

/** The fold of a stream and its progress. Shows nothing without a fold. */
export function FoldFacts(
  { name, tail, onOpen }: { name: StreamName; tail: number; onOpen: () => void },
) {
  const { bucket, stream } = name;
  const isKnown = useRef(false);
  const { value: fold } = useLoaded(
    async (signal) => {
      const info = await readFold(name, signal);
      isKnown.current = info !== undefined;
      return info;
    },
    [bucket, stream],
    // Most streams have no fold, and don't get one while the page is open.
    { version: isKnown.current && tail },
  );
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
        {error === null ? null : <Fact name="Error">{visibleLine(error.message)}</Fact>}
      </dl>
      <div class="commands">
        <button type="button" onClick={onOpen}>Show the state</button>
      </div>
    </>
  );
}

/** The state of a stream's fold, which is updated with the stream. */
export function StateView(
  { name, tail, onClose }: { name: StreamName; tail: number; onClose: () => void },
) {
  const { value, error } = useLoaded(
    (signal) => readState(name, signal),
    [name.bucket, name.stream],
    { version: tail },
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
      onClose={onClose}
    />
  );
}
