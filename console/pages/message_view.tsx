import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { withCause } from "../api/causes.ts";
import { exactStream, messagesOf, type ShownStream, type StreamName } from "../api/streams.ts";
import type { Message } from "../messages/message.ts";
import { pictureType } from "../messages/picture.ts";
import type { ContentKind } from "../messages/preview.ts";
import { hashOf } from "../route.ts";
import { diffLines, jsonLines } from "../text/diff.ts";
import { hexDump } from "../text/hex.ts";
import { unescapeJson } from "../text/json.ts";
import { formatMoment } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { copyText } from "../ui/command.tsx";
import { EXTENSIONS, fileNameOf, saveFile } from "../ui/files.ts";
import { useLoaded } from "../ui/loaded.ts";
import { Menu } from "../ui/menu.tsx";
import { Placeholder } from "../ui/problem.tsx";
import { ContentView } from "./content_view.tsx";
import { EditDialog, ForkDialog, RepeatDialog } from "./message_dialogs.tsx";

/** A message, with what one can do with it. */
export function MessageView(
  { name, contentType, message, atMs, kind, isRemoved, canAppend, onClose }: {
    readonly name: ShownStream;
    readonly contentType: string;
    readonly message: Message;
    /** When it was appended, in ms since the Unix epoch. */
    readonly atMs: number | undefined;
    readonly kind: ContentKind;
    /** Whether only this page still has it. */
    readonly isRemoved: boolean;
    readonly canAppend: boolean;
    readonly onClose: () => void;
  },
) {
  const { offset, bytes } = message;
  const [isCompared, setCompared] = useState(false);
  // A dialog keeps its stream and its message, while the page follows one that is created again.
  const [dialog, setDialog] = useState<ComponentChildren>(null);
  const about = { name, contentType, message, onClose: () => setDialog(null) };
  const copyLink = () => {
    const hash = hashOf({ page: "stream", ...name, from: "newest", beside: offset });
    return copyText(new URL(hash, location.href).href);
  };
  const download = () => {
    const extension = pictureType(bytes)?.slice("image/".length) ?? EXTENSIONS[kind];
    saveFile(fileNameOf(`${name.stream}-${offset}`, extension), new Uint8Array(bytes));
  };
  return (
    <>
      <ContentView
        title={
          <>
            <span class="long">Message at</span> {offset}
          </>
        }
        detail={isRemoved
          ? "Removed"
          : atMs === undefined
          ? undefined
          : formatMoment(atMs, Date.now())}
        bytes={bytes}
        kind={kind}
        onClose={onClose}
        actions={
          <Menu
            label="More for this message"
            items={[
              { text: "Copy link", isDisabled: isRemoved, onChoose: copyLink },
              { text: "Download", onChoose: download },
              {
                text: isCompared ? "Show only this message" : "Compare with the one before",
                isDisabled: isRemoved && !isCompared,
                onChoose: () => setCompared(!isCompared),
              },
              {
                text: "Append again…",
                isDisabled: !canAppend,
                onChoose: () => setDialog(<RepeatDialog {...about} />),
              },
              {
                text: "Edit and append…",
                isDisabled: !canAppend || kind === "bytes",
                onChoose: () => setDialog(<EditDialog {...about} kind={kind} />),
              },
              {
                text: "Fork here…",
                isDisabled: isRemoved,
                onChoose: () => setDialog(<ForkDialog {...about} />),
              },
            ]}
          />
        }
      >
        {isCompared ? <Comparison name={name} message={message} kind={kind} /> : undefined}
      </ContentView>
      {dialog}
    </>
  );
}

/** What has changed since the message before. */
function Comparison(
  { name, message, kind }: { name: StreamName; message: Message; kind: ContentKind },
) {
  const { value, error } = useLoaded(async (signal) => {
    const options = { before: String(message.offset), signal };
    return messagesOf(await withCause(exactStream(name).last(1, options)));
  }, [name.bucket, name.stream, message.offset]);
  const lines = useMemo(() => {
    const linesOf = ({ bytes }: Message) => {
      if (kind === "bytes") return hexDump(bytes).split("\n");
      const text = new TextDecoder().decode(bytes);
      return kind === "json" ? jsonLines(text).map(unescapeJson) : text.split("\n");
    };
    return value?.[0] && diffLines(linesOf(value[0]), linesOf(message));
  }, [value, message]);
  if (value === undefined) return <Placeholder error={error} isLoading />;
  if (lines === undefined) return <p class="empty">This is the first message.</p>;
  return (
    <div class="content">
      <pre class="diff">
        {lines.map(([sign, line], index) => (
          <span key={index} class={sign === "+" ? "added" : sign === "-" ? "removed" : ""}>
            {`${sign} ${visibleLine(line)}\n`}
          </span>
        ))}
      </pre>
    </div>
  );
}
