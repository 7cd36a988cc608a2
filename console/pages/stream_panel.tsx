import type { Part } from "../api/reads.ts";
import type { StreamName } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import type { SidePanel } from "../route.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { Placeholder } from "../ui/problem.tsx";
import type { Contents } from "./contents.ts";
import { FactsView } from "./facts.tsx";
import { StateView } from "./fold.tsx";
import { MessageView } from "./message_view.tsx";
import type { Opened } from "./opened.ts";
import { SavedView } from "./saved_state.tsx";
import type { Times } from "./times.ts";

/** What is next to a stream's messages: one of them, a state, or its details. */
export function StreamPanel(
  { name, contents, beside, opened, times, keptFrom, canAppend, onOpen, onDownload, onClose }: {
    readonly name: StreamName;
    readonly contents: Contents;
    readonly beside: SidePanel | undefined;
    readonly opened: Opened | undefined;
    readonly times: Times;
    /** Messages before this offset have been removed. */
    readonly keptFrom: number;
    readonly canAppend: boolean;
    readonly onOpen: (panel: SidePanel) => void;
    readonly onDownload: (part: Part) => void;
    readonly onClose: () => void;
  },
) {
  const { facts, fold } = contents;
  if (beside === "state") {
    return (
      <StateView
        name={name}
        tail={facts.tail}
        fold={fold}
        onDownload={() => onDownload(beside)}
        onClose={onClose}
      />
    );
  }
  if (beside === "snapshot" || beside === "checkpoint") {
    return (
      <SavedView
        key={beside}
        name={name}
        kind={beside}
        current={contents[beside]}
        onDownload={() => onDownload(beside)}
        onClose={onClose}
      />
    );
  }
  if (opened === undefined) {
    return <FactsView name={name} contents={contents} onOpen={onOpen} onClose={onClose} />;
  }
  const { message, error } = opened;
  const isRemoved = Number(beside) < keptFrom;
  if (message === undefined) {
    return (
      <>
        <AsideHeader title={`Message at ${beside}`} onClose={onClose} />
        {isRemoved
          ? <p class="empty">This message has been removed.</p>
          : <Placeholder error={error} isLoading />}
      </>
    );
  }
  return (
    <MessageView
      key={message.offset}
      name={{ ...name, incarnation: facts.incarnation }}
      contentType={facts.contentType}
      message={message}
      atMs={times.get(message.offset)}
      kind={kindOfType(facts.contentType)}
      isRemoved={isRemoved}
      canAppend={canAppend}
      onClose={onClose}
    />
  );
}
