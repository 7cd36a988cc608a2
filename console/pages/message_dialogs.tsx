/**
 * What one can make of a message: a new one, or a fork.
 *
 * @module
 */

import { useState } from "preact/hooks";
import { toOffset } from "../../client/encoding/offsets.ts";
import { createStream } from "../../client/writing/create.ts";
import { formatEventId } from "../../protocol/offset.ts";
import { formatSize } from "../../protocol/values.ts";
import {
  appendExactly,
  readFrom,
  refOf,
  type ShownStream,
  streamPath,
  typedPath,
} from "../api/streams.ts";
import type { Message } from "../messages/message.ts";
import type { ContentKind } from "../messages/preview.ts";
import { goTo } from "../route.ts";
import { Command } from "../ui/command.tsx";
import { Dialog, Field } from "../ui/dialog.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { NameInput } from "../ui/name_input.tsx";

interface Props {
  readonly name: ShownStream;
  readonly contentType: string;
  readonly message: Message;
  readonly onClose: () => void;
}

/** Appends a copy of a message. */
export function RepeatDialog({ name, contentType, message: { offset, bytes }, onClose }: Props) {
  return (
    <Dialog
      title="Append this message again?"
      action="Append a copy"
      onAction={() => appendExactly(name, contentType, bytes)}
      onClose={onClose}
    >
      <p>A copy of the {formatSize(bytes.length)} at {offset} becomes the newest message.</p>
    </Dialog>
  );
}

/** Appends a changed copy of a message. */
export function EditDialog(
  { name, contentType, message, kind, onClose }: Props & { kind: ContentKind },
) {
  const [text, setText] = useState(() => new TextDecoder().decode(message.bytes));
  const append = () => {
    // Otherwise, `1, 2` would become two messages.
    if (kind === "json") JSON.parse(text);
    return appendExactly(name, contentType, new TextEncoder().encode(text));
  };
  return (
    <Dialog
      title="Edit and append"
      action="Append"
      onAction={async () => await append()}
      onClose={onClose}
    >
      <Field label="New message" hint={`The message at ${message.offset} stays as it is.`}>
        <textarea
          required
          rows={10}
          spellcheck={false}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </Field>
    </Dialog>
  );
}

/** Creates a stream that has all messages up to this one. */
export function ForkDialog({ name, contentType, message: { offset }, onClose }: Props) {
  const { bucket } = name;
  const [stream, setStream] = useState(`${name.stream}-fork`);
  // With the incarnation, the server refuses the offset for a stream that was created again.
  const readEnd = async (signal: AbortSignal) => {
    const { next } = await readFrom(name, { offset, max_bytes: 1 }, signal);
    return formatEventId(toOffset(next), name.incarnation ?? "");
  };
  const { value: end } = useLoaded(readEnd, [offset]);
  const fork = async () => {
    const forkOffset = end ?? await readEnd(new AbortController().signal);
    const forkOf = `${bucket}/${name.stream}`;
    const { isNew } = await createStream(refOf({ bucket, stream }), {
      contentType,
      forkOf,
      forkOffset,
    });
    if (!isNew) throw new Error("there is a stream with this name already");
    goTo({ page: "stream", bucket, stream, from: "newest" });
  };
  return (
    <Dialog title="Fork here" action="Create fork" onAction={fork} onClose={onClose}>
      <Field label="Name" hint="The fork has this message and all earlier ones.">
        <NameInput required value={stream} onChange={setStream} />
      </Field>
      <Command
        isWhole
        method="PUT"
        path={typedPath(stream, (stream) => streamPath({ bucket, stream }))}
        headers={{ "Stream-Forked-From": streamPath(name), "Stream-Fork-Offset": end ?? "OFFSET" }}
      />
    </Dialog>
  );
}
