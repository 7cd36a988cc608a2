import { useState } from "preact/hooks";
import { isJson } from "../../client/encoding/content.ts";
import type { WaitingPage } from "../../client/writing/scheduled.ts";
import { sendForJson } from "../api/server.ts";
import { clientStream, resourcePath, type StreamName } from "../api/streams.ts";
import { unescapeJson } from "../text/json.ts";
import { formatCount, formatTime } from "../text/numbers.ts";
import { sliceText, visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { useLoaded } from "../ui/loaded.ts";

const WAITING_MS = 3000;
const SHOWN_MAX = 10;
const PREVIEW_LENGTH = 200;

type Waiting = WaitingPage["messages"][number];

/** The next messages that wait for their time. Shows nothing without any. */
export function WaitingMessages({ name }: { name: StreamName }) {
  const path = resourcePath(name, "later");
  return path === undefined ? null : <WaitingList name={name} path={path} />;
}

function WaitingList({ name, path }: { name: StreamName; path: string }) {
  const { value, reload } = useLoaded(
    (signal) => sendForJson<WaitingPage>(`${path}?limit=${SHOWN_MAX}`, { signal }),
    [name.bucket, name.stream],
    { everyMs: WAITING_MS },
  );
  const [chosen, setChosen] = useState<Waiting | undefined>(undefined);
  const { count = 0, messages = [], content_type: type = "" } = value ?? {};
  const cancel = async ({ id }: Waiting) => {
    const isCancelled = await clientStream(name).cancel({ id });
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
                  <div>{previewOf(message, type)}</div>
                  {message.key === null ? null : <div>{`Key: ${message.key}`}</div>}
                  {message.held
                    ? <span class="problem">Held until ursulactl subscriptions resume</span>
                    : null}
                  <button type="button" onClick={() => setChosen(message)}>Cancel…</button>
                </dd>
              </div>
            ))}
          </dl>
          <div class="commands">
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
          <p>{previewOf(chosen, type)}</p>
          <Command isWhole method="DELETE" path={`${path}?id=${chosen.id}`} />
        </Dialog>
      )}
    </>
  );
}

function previewOf({ body }: Waiting, contentType: string): string {
  if (body === undefined) return "Binary data";
  // The body is an array of the messages.
  const text = isJson(contentType) ? unescapeJson(body.slice(1, -1)) : body;
  return visibleLine(
    text.length > PREVIEW_LENGTH ? `${sliceText(text, 0, PREVIEW_LENGTH)}…` : text,
  );
}
