import type { StreamFacts, StreamName } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import type { SidePanel } from "../route.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { Placeholder } from "../ui/problem.tsx";
import { FactsView } from "./facts.tsx";
import { StateView } from "./fold.tsx";
import { MessageView } from "./message_view.tsx";
import type { Opened } from "./opened.ts";
import type { Times } from "./times.ts";

/** What is next to a stream's messages: one of them, the state of its fold, or its details. */
export function StreamPanel(
  { name, facts, beside, opened, times, canAppend, onOpenState, onClose }: {
    readonly name: StreamName;
    readonly facts: StreamFacts;
    readonly beside: SidePanel | undefined;
    readonly opened: Opened | undefined;
    readonly times: Times;
    readonly canAppend: boolean;
    readonly onOpenState: () => void;
    readonly onClose: () => void;
  },
) {
  if (beside === "state") return <StateView name={name} tail={facts.tail} onClose={onClose} />;
  if (opened === undefined) {
    return <FactsView name={name} facts={facts} onOpenState={onOpenState} onClose={onClose} />;
  }
  const { message, error } = opened;
  if (message === undefined) {
    return (
      <>
        <AsideHeader title={`Message at ${beside}`} onClose={onClose} />
        <Placeholder error={error} isLoading />
      </>
    );
  }
  return (
    <MessageView
      key={message.offset}
      name={name}
      contentType={facts.contentType}
      message={message}
      atMs={times.get(message.offset)}
      kind={kindOfType(facts.contentType)}
      canAppend={canAppend}
      onClose={onClose}
    />
  );
}
