import { oldestQuery, readOf } from "../api/reads.ts";
import { type StreamName, streamPath } from "../api/streams.ts";
import type { FeedStart } from "../messages/feed.ts";
import { kindOfType } from "../messages/preview.ts";
import type { SidePanel } from "../route.ts";
import { Command } from "../ui/command.tsx";
import { EXTENSIONS, fileNameOf } from "../ui/files.ts";
import type { Contents } from "./contents.ts";

/** The command that reads what is open next to the list, or else the list. */
export function ReadCommand(
  { name, contents, from, beside, isLive }: {
    readonly name: StreamName;
    readonly contents: Contents;
    readonly from: FeedStart;
    /** If this is an offset, the stream must have a message there. */
    readonly beside: SidePanel | undefined;
    readonly isLive: boolean;
  },
) {
  const { facts, fold } = contents;
  // curl refuses to write binary data to a terminal.
  const outputOf = (contentType: string, title: string) =>
    kindOfType(contentType) === "bytes" ? fileNameOf(title, EXTENSIONS.bytes) : undefined;
  if (typeof beside === "string" && beside !== "details") {
    const type = beside === "state" ? fold?.content_type : contents[beside]?.contentType;
    if (type === undefined) return null;
    const output = outputOf(type, `${name.stream}-${beside}`);
    return <Command {...readOf(name, beside, facts, Boolean(fold?.error))} output={output} />;
  }
  const path = streamPath(name);
  if (typeof beside === "number") {
    const output = outputOf(facts.contentType, `${name.stream}-${beside}`);
    return <Command path={`${path}?offset=${beside}&max_bytes=1`} output={output} />;
  }
  const start = from === "newest"
    ? "last=10"
    : from === "oldest" || from <= facts.earliest
    ? oldestQuery(facts)
    : `offset=${from}`;
  if (isLive) return <Command path={`${path}?${start}&live=sse`} live />;
  const output = outputOf(facts.contentType, name.stream);
  return <Command path={`${path}?${start}&max_bytes=all`} output={output} />;
}
