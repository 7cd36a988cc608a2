import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { type ShownStream, streamPath } from "../api/streams.ts";
import { type Draft, outboxOf } from "../messages/outbox.ts";
import { kindOfType } from "../messages/preview.ts";
import { Command } from "../ui/command.tsx";
import { Icon } from "../ui/icon.tsx";
import { Problem } from "../ui/problem.tsx";
import { useStore } from "../ui/store.ts";
import { ContentTypeInput } from "./create_stream.tsx";

/** A form that stays open, to append several messages. */
export function Composer(
  { name, contentType: known, onClose }: {
    readonly name: ShownStream;
    /** Undefined if the access token doesn't allow reading it. */
    readonly contentType: string | undefined;
    readonly onClose: () => void;
  },
) {
  const [chosen, setChosen] = useState("application/json");
  const contentType = known ?? chosen;
  const kind = kindOfType(contentType);
  const target = { ...name, contentType };
  const outbox = outboxOf(name);
  const { text, file, sending, unsent, error } = useStore(outbox.drafts);
  const area = useRef<HTMLTextAreaElement>(null);
  // Immediately, so that the next keystrokes go there.
  useLayoutEffect(() => area.current?.focus(), [file]);
  const send = (event: Event) => {
    event.preventDefault();
    outbox.submit(target);
    area.current?.focus();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) send(event);
    else if (event.key === "Escape") onClose();
  };
  const body = file === undefined
    ? { data: text || (kind === "json" ? '{"hello":"world"}' : "Hello") }
    : { file: file.name };
  return (
    <form class="composer" onSubmit={send} onKeyDown={onKeyDown}>
      <textarea
        ref={area}
        aria-label="Message"
        placeholder={kind === "json" ? '{"hello": "world"}' : "Hello"}
        spellcheck={false}
        disabled={file !== undefined}
        value={labelOf(file ?? text)}
        onInput={(event) => outbox.change({ text: event.currentTarget.value })}
      />
      <div class="actions">
        <label class="button">
          Choose a file
          <input
            type="file"
            class="hidden"
            onChange={({ currentTarget: input }) => {
              outbox.change({ file: input.files?.[0] });
              // Otherwise, the same file couldn't be chosen again.
              input.value = "";
            }}
          />
        </label>
        {file === undefined
          ? null
          : (
            <button type="button" onClick={() => outbox.change({ file: undefined })}>
              Remove the file
            </button>
          )}
        {known === undefined ? <ContentTypeInput value={chosen} onChange={setChosen} /> : null}
        <Problem text={error} />
        {sending.length > 1 ? <span role="status">Sending {sending.length} messages…</span> : null}
        <kbd>Ctrl Enter</kbd>
        <button type="submit" class="primary" aria-busy={sending.length > 0}>Append</button>
        <button type="button" class="quiet" aria-label="Close the form" onClick={onClose}>
          <Icon name="close" />
        </button>
      </div>
      <ul class="outbox">
        {unsent.map((draft, at) => (
          <li key={at}>
            <span class="problem">Unsent</span>
            <bdi>{labelOf(draft)}</bdi>
            <button type="button" onClick={() => outbox.retry(at, target)}>Retry</button>
            <button type="button" disabled={(file ?? text) !== ""} onClick={() => outbox.edit(at)}>
              Edit
            </button>
            <button type="button" onClick={() => outbox.discard(at)}>Discard</button>
          </li>
        ))}
      </ul>
      <Command path={streamPath(name)} headers={{ "Content-Type": contentType }} {...body} />
    </form>
  );
}

function labelOf(draft: Draft): string {
  return typeof draft === "string" ? draft : `${draft.name} (${formatSize(draft.size)})`;
}
