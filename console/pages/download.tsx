import { useEffect, useMemo } from "preact/hooks";
import { quoted } from "../../protocol/shell.ts";
import { formatSize } from "../../protocol/values.ts";
import { causeOf } from "../api/causes.ts";
import { checkPages, type Part, readOf } from "../api/reads.ts";
import { clientUrlOf, connection, readBody, send, token } from "../api/server.ts";
import { checkLength } from "../api/snapshots.ts";
import type { StreamName } from "../api/streams.ts";
import { kindOfType } from "../messages/preview.ts";
import { Command, ShellCommand } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { EXTENSIONS, fileNameOf, saveFile } from "../ui/files.ts";
import { useStore } from "../ui/store.ts";
import type { Contents } from "./contents.ts";

/** A link can't send the token, so the tab holds a download until it is complete. */
const DOWNLOAD_BYTES_MAX = 256 * 1024 * 1024;

interface Props {
  readonly name: StreamName;
  readonly part: Part;
  readonly contents: Contents;
  readonly onClose: () => void;
}

/** Saves a part of a stream as the server sends it, or shows a command if it is too large. */
export function DownloadDialog({ name, part, contents, onClose }: Props) {
  const { facts, fold } = contents;
  const abort = useMemo(() => new AbortController(), []);
  useEffect(() => () => abort.abort(), []);
  const { contentType = "", length } = typeAndSizeOf(part, contents);
  const hasFailed = Boolean(fold?.error);
  const read = readOf(name, part, facts, hasFailed);
  const kind = kindOfType(contentType);
  const title = part === "messages" ? name.stream : `${name.stream}-${part}`;
  const file = fileNameOf(title, EXTENSIONS[kind]);
  const download = async () => {
    const { path, headers } = read, { signal } = abort;
    if (path === undefined) throw new Error(`a stream with this name has no URL for its ${part}`);
    const isMessages = part === "messages";
    const response = await send(path, { headers, signal }).catch(async (reason) => {
      throw isMessages ? await causeOf(reason) : reason;
    });
    const content = await readBody(response.blob(), signal).catch(async (reason) => {
      if (isMessages && connection.value.isUp) await checkPages(name, facts, signal);
      throw reason;
    });
    checkLength(response, content.size);
    saveFile(file, content);
  };
  const isTooLarge = (length ?? 0) > DOWNLOAD_BYTES_MAX;
  const isPrinted = isTooLarge && part === "messages";
  const what = part === "state" && hasFailed ? "last good state" : part;
  return (
    <Dialog
      title={`Download the ${what}`}
      action={isTooLarge ? undefined : "Download"}
      onAction={download}
      onClose={onClose}
    >
      <p>
        {isTooLarge
          ? `${formatSize(length ?? 0)} is too much for a browser tab. Run this command instead.`
          : `Saves ${length === undefined ? "it" : `about ${formatSize(length)}`} as ${file}.`}
        {part !== "messages" || kind !== "json"
          ? ""
          : isPrinted
          ? " It writes one message per line."
          : " The messages are one JSON array."}
        {part === "messages" && facts.snapshot !== null
          ? " The stream's snapshot is a separate download."
          : ""}
      </p>
      {isPrinted
        ? <CatCommand name={name} file={kind === "json" ? `${file}l` : file} />
        : <Command isWhole {...read} output={file} />}
    </Dialog>
  );
}

/** The size of a fold's state isn't known, but it always fits. */
function typeAndSizeOf(
  part: Part,
  contents: Contents,
): { readonly contentType?: string | undefined; readonly length?: number } {
  const { facts, fold } = contents;
  if (part === "messages") return { contentType: facts.contentType, length: facts.bytes };
  return part === "state" ? { contentType: fold?.content_type } : contents[part] ?? {};
}

/** Unlike `curl`, `ursulactl` continues after a broken connection. */
function CatCommand({ name: { bucket, stream }, file }: { name: StreamName; file: string }) {
  const variable = useStore(token) === "" ? "" : 'URSULA_TOKEN="$TOKEN" ';
  const url = clientUrlOf("/").replace(/\/$/, "");
  const words = ["ursulactl", "--url", url, "cat", `/${bucket}/${stream}`].map(quoted);
  return <ShellCommand isWhole text={`${variable}${words.join(" ")} > ${quoted(file)}`} />;
}
