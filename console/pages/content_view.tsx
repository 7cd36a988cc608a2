import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { pictureType } from "../messages/picture.ts";
import type { ContentKind } from "../messages/preview.ts";
import { hexDump } from "../text/hex.ts";
import { isValidJson } from "../text/json.ts";
import { sliceText, visibleLines } from "../text/visible.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { CopyButton } from "../ui/command.tsx";
import { JsonView } from "./json_view.tsx";

/** How much of a message to show at first, and to add with each click. */
const SHOWN_BYTES = 32 * 1024;
const SHOWN_HEX_BYTES = 4 * 1024;

/** A complete message or state. */
export function ContentView(
  { title, detail, bytes, kind, actions, onClose, children }: {
    readonly title: ComponentChildren;
    /** @default the size */
    readonly detail?: string | undefined;
    readonly bytes: Uint8Array;
    readonly kind: ContentKind;
    /** More of what one can do. */
    readonly actions?: ComponentChildren;
    readonly onClose: () => void;
    /** Shown instead of the content. */
    readonly children?: ComponentChildren;
  },
) {
  const picture = kind === "json" ? undefined : pictureType(bytes);
  const [isHex, setHex] = useState(kind === "bytes" && picture === undefined);
  const text = useMemo(() => new TextDecoder().decode(bytes), [bytes]);
  // Only the start of a large state is loaded, and earlier releases have stored invalid ones.
  const isTree = useMemo(() => kind === "json" && isValidJson(text), [kind, text]);
  return (
    <>
      <AsideHeader title={title} detail={detail ?? formatSize(bytes.length)} onClose={onClose}>
        <button type="button" aria-pressed={isHex} onClick={() => setHex(!isHex)}>Hex</button>
        <CopyButton text={() => isHex ? hexDump(bytes) : text} label="Copy the text" />
        {actions}
      </AsideHeader>
      {children !== undefined
        ? children
        : isHex
        ? <LongHex bytes={bytes} />
        : picture !== undefined
        ? <Picture bytes={bytes} type={picture} />
        : isTree
        ? <JsonView json={text} />
        : <LongText text={text} />}
    </>
  );
}

/** A picture, as wide as there is space. */
function Picture({ bytes, type }: { bytes: Uint8Array; type: string }) {
  const [url, setUrl] = useState<string | undefined>(undefined);
  useEffect(() => {
    const url = URL.createObjectURL(new Blob([new Uint8Array(bytes)], { type }));
    setUrl(url);
    return () => URL.revokeObjectURL(url);
  }, [bytes]);
  return (
    <div class="content">
      {url === undefined ? null : <img class="picture" src={url} alt="The message as a picture" />}
    </div>
  );
}

function LongText({ text }: { text: string }) {
  const [shown, setShown] = useState(SHOWN_BYTES);
  return (
    <div class="content">
      <pre>{visibleLines(sliceText(text, 0, shown))}</pre>
      <More left={text.length - shown} onMore={() => setShown(shown * 2)} />
    </div>
  );
}

function LongHex({ bytes }: { bytes: Uint8Array }) {
  const [shown, setShown] = useState(SHOWN_HEX_BYTES);
  return (
    <div class="content">
      <pre class="hex">{hexDump(bytes.subarray(0, shown))}</pre>
      <More left={bytes.length - shown} onMore={() => setShown(shown * 2)} />
    </div>
  );
}

function More({ left, onMore }: { left: number; onMore: () => void }) {
  if (left <= 0) return null;
  return <button type="button" onClick={onMore}>Show more ({formatSize(left)} left)</button>;
}
