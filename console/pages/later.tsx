import { useState } from "preact/hooks";
import { isJson } from "../../client/encoding/content.ts";
import { cancelScheduled, type WaitingPage } from "../../client/writing/scheduled.ts";
import { sendForJson } from "../api/server.ts";
import { refOf, resourcePath, type StreamName } from "../api/streams.ts";
import { unescapeJson } from "../text/json.ts";
import { formatCount, formatTime } from "../text/numbers.ts";
import { sliceText, visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { useListing } from "../ui/listing.ts";
import { Outdated } from "../ui/problem.tsx";

/** How many messages are shown at first, and how many each _Show more_ adds. */
const SHOWN_FIRST = 10;
const SHOWN_MORE = 200;
const PREVIEW_LENGTH = 200;

/** A message, with what its page says about the stream. */
type Waiting = WaitingPage["messages"][number] & Pick<WaitingPage, "count" | "content_type">;

/** The messages that wait for their time. Shows nothing without any. */
export function WaitingMessages({ name }: { name: StreamName }) {
  const path = resourcePath(name, "later");
  return path === undefined ? null : <WaitingList name={name} path={path} />;
}

function WaitingList({ name, path }: { name: StreamName; path: string }) {
  const { items: messages, hasMore, isLoading, error, more, reload } = useListing<Waiting>(
    async (after, signal) => {
      const query = after === "" ? `limit=${SHOWN_FIRST}` : `limit=${SHOWN_MORE}&after=${after}`;
      const { messages, next, count, content_type } = await sendForJson<WaitingPage>(
        `${path}?${query}`,
        { signal },
      );
      return { items: messages.map((message) => ({ ...message, count, content_type })), next };
    },
    [path],
  );
  const [chosen, setChosen] = useState<Waiting | undefined>(undefined);
  const count = messages.at(-1)?.count ?? 0;
  const cancel = async ({ id }: Waiting) => {
    const isCancelled = await cancelScheduled(refOf(name), { id }, {});
    reload();
    if (!isCancelled) {
      throw new Error("the message is no longer scheduled, and may have been delivered");
    }
  };
  return (
    <>
      {count === 0 ? null : (
        <>
          <h2>{`Scheduled (${formatCount(count)})`}</h2>
          <dl class="facts">
            {messages.map((message) => (
              <div key={message.id}>
                <dt>{formatTime(Date.parse(message.deliver_at))}</dt>
                <dd>
                  <div>{previewOf(message)}</div>
                  {message.key === null ? null : <div>{`Key: ${message.key}`}</div>}
                  {message.held
                    ? <span class="problem">Held until ursulactl subscriptions resume</span>
                    : null}
                  <button type="button" onClick={() => setChosen(message)}>Cancel…</button>
                </dd>
              </div>
            ))}
          </dl>
          <Outdated error={error} />
          <div class="commands">
            {hasMore
              ? <button type="button" aria-busy={isLoading} onClick={more}>Show more</button>
              : null}
            <Command isWhole path={path} />
          </div>
        </>
      )}
      {chosen === undefined ? null : (
        <Dialog
          title="Cancel this message?"
          action="Cancel message"
          isDanger
          onAction={() => cancel(chosen)}
          onClose={() => setChosen(undefined)}
        >
          <p>{previewOf(chosen)}</p>
          <Command isWhole method="DELETE" path={`${path}?id=${chosen.id}`} />
        </Dialog>
      )}
    </>
  );
}

function previewOf({ body, content_type }: Waiting): string {
  if (body === undefined) return "Binary data";
  // The body is an array of the messages.
  const text = isJson(content_type) ? unescapeJson(body.slice(1, -1)) : body;
  return visibleLine(
    text.length > PREVIEW_LENGTH ? `${sliceText(text, 0, PREVIEW_LENGTH)}…` : text,
  );
}
