import { useState } from "preact/hooks";
import { createStream } from "../../client/writing/create.ts";
import { readBucketPolicy, refOf, streamPath, typedPath } from "../api/streams.ts";
import { goTo } from "../route.ts";
import { formatSeconds } from "../text/retention.ts";
import { useLoaded } from "../ui/loaded.ts";
import { Command } from "../ui/command.tsx";
import { Dialog, Field } from "../ui/dialog.tsx";
import { NameInput } from "../ui/name_input.tsx";

const CONTENT_TYPES = [
  "application/json",
  "text/plain",
  "application/octet-stream",
  "text/html",
  "application/x-ndjson",
];

/** A form for a new stream. */
export function CreateStream({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [stream, setStream] = useState("");
  const [contentType, setContentType] = useState("application/json");
  const [ttl, setTtl] = useState("");
  const { value: policy } = useLoaded((signal) => readBucketPolicy(bucket, signal), [bucket]);
  const ifEmpty = policy?.default_ttl === undefined
    ? "Optional."
    : `If empty, the bucket's default applies: ${formatSeconds(policy.default_ttl)}.`;
  const create = async () => {
    await createStream(refOf({ bucket, stream }), {
      contentType,
      ...ttl === "" ? {} : { ttlSeconds: Number(ttl) },
    });
    goTo({ page: "stream", bucket, stream, from: "newest" });
  };
  return (
    <Dialog title="New stream" action="Create stream" onAction={create} onClose={onClose}>
      <Field label="Name">
        <NameInput required value={stream} onChange={setStream} />
      </Field>
      <Field label="Content type">
        <ContentTypeInput value={contentType} onChange={setContentType} />
      </Field>
      <Field
        label="Time to live"
        hint={`Delete the stream after this many seconds without a read or an append. ${ifEmpty}`}
      >
        <input
          inputMode="numeric"
          pattern="[1-9]\d*"
          value={ttl}
          onInput={(event) => setTtl(event.currentTarget.value)}
        />
      </Field>
      <Command
        isWhole
        method="PUT"
        path={typedPath(stream, (stream) => streamPath({ bucket, stream }))}
        headers={{ "Content-Type": contentType, ...ttl === "" ? {} : { "Stream-TTL": ttl } }}
      />
    </Dialog>
  );
}

/** An input that suggests the usual content types. */
export function ContentTypeInput(
  { value, onChange }: { value: string; onChange: (value: string) => void },
) {
  return (
    <>
      <input
        required
        list="content-types"
        aria-label="Content type"
        spellcheck={false}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
      <datalist id="content-types">
        {CONTENT_TYPES.map((type) => <option key={type} value={type} />)}
      </datalist>
    </>
  );
}
