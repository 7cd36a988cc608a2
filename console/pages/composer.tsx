import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { appendText, clientStream, type StreamName, streamPath } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import { Command } from "../ui/command.tsx";
import { Icon } from "../ui/icon.tsx";
import { explainError, Problem } from "../ui/problem.tsx";
import { ContentTypeInput } from "./create_stream.tsx";

/** A form that stays open, to append several messages. */
export function Composer(
  { name, contentType: known, onClose }: {
    readonly name: StreamName;
    /** Undefined if the access token doesn't allow reading it. */
    readonly contentType: string | undefined;
    readonly onClose: () => void;
  },
) {
  const [chosen, setChosen] = useState("application/json");
  const contentType = known ?? chosen;
  const kind = kindOfType(contentType);
  const [text, setText] = useState("");
  const [file, setFile] = useState<File | undefined>(undefined);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const area = useRef<HTMLTextAreaElement>(null);
  // Immediately, so that the next keystrokes go there.
  useLayoutEffect(() => area.current?.focus(), []);
  const send = async (event: Event) => {
    event.preventDefault();
    if (isBusy || (file === undefined && text === "")) return;
    setBusy(true);
    setError("");
    try {
      if (file === undefined) await appendText(name, contentType, text);
      else if (kind === "json") await appendText(name, contentType, await file.text());
      else await clientStream(name).append(file);
      setText("");
      setFile(undefined);
      area.current?.focus();
    } catch (reason) {
      setError(explainError(reason));
    }
    setBusy(false);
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
        value={file === undefined ? text : `${file.name} (${formatSize(file.size)})`}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <div class="actions">
        <label class="button">
          Choose a file
          <input
            type="file"
            class="hidden"
            onChange={(event) => setFile(event.currentTarget.files?.[0])}
          />
        </label>
        {file === undefined
          ? null
          : <button type="button" onClick={() => setFile(undefined)}>Remove the file</button>}
        {known === undefined ? <ContentTypeInput value={chosen} onChange={setChosen} /> : null}
        <Problem text={error} />
        <kbd>Ctrl Enter</kbd>
        <button type="submit" class="primary" aria-busy={isBusy}>Append</button>
        <button type="button" class="quiet" aria-label="Close the form" onClick={onClose}>
          <Icon name="close" />
        </button>
      </div>
      <Command path={streamPath(name)} headers={{ "Content-Type": contentType }} {...body} />
    </form>
  );
}
