import { useEffect, useRef } from "preact/hooks";
import type { Part } from "../api/reads.ts";
import type { StreamName } from "../api/streams.ts";
import { outboxOf } from "../messages/outbox.ts";
import { Heading } from "../ui/heading.tsx";
import { Icon } from "../ui/icon.tsx";
import { Menu, type MenuItem } from "../ui/menu.tsx";
import { useStore } from "../ui/store.ts";
import { Composer } from "./composer.tsx";
import type { Contents } from "./contents.ts";
import type { StreamStatus } from "./stream_status.ts";

/** The ways to end a stream. */
export type Ending = "close" | "delete";

/** The name of a stream with its actions, and below them the form to append a message. */
export function StreamHeading(
  { name, status, contents, isAppending, onAppending, onDetails, onDownload, onEnd }: {
    readonly name: StreamName;
    readonly status: StreamStatus;
    readonly contents: Contents | undefined;
    /** Whether the user has opened the form. */
    readonly isAppending: boolean;
    readonly onAppending: (isAppending: boolean) => void;
    readonly onDetails: () => void;
    readonly onDownload: (part: Part) => void;
    readonly onEnd: (ending: Ending) => void;
  },
) {
  const { bucket, stream } = name;
  const { facts, isGone, isDenied, isClosed, canAppend } = status;
  const appendButton = useRef<HTMLButtonElement>(null);
  const outbox = outboxOf(name);
  const { error } = useStore(outbox.drafts);
  // A message can fail after the user has closed the form or left the page.
  useEffect(() => {
    if (error !== "") onAppending(true);
  }, [error]);
  const closeComposer = () => {
    outbox.change({ error: "" });
    onAppending(false);
    appendButton.current?.focus();
  };
  const downloadItem = (part: Part): MenuItem => ({
    text: `Download ${part}…`,
    isDisabled: facts === undefined || isGone,
    onChoose: () => onDownload(part),
  });
  return (
    <>
      <Heading
        path={[
          { name: "Buckets", to: { page: "buckets" } },
          { name: bucket, to: { page: "bucket", bucket, find: "" } },
        ]}
        title={stream}
        badge={isClosed ? <span class="badge">Closed</span> : null}
      >
        <button type="button" class="narrow" disabled={facts === undefined} onClick={onDetails}>
          Details
        </button>
        <Menu
          label="More actions"
          items={[
            downloadItem("messages"),
            ...contents?.snapshot ? [downloadItem("snapshot")] : [],
            ...contents?.checkpoint ? [downloadItem("checkpoint")] : [],
            ...contents?.fold ? [downloadItem("state")] : [],
            { text: "Close stream…", isDisabled: !canAppend, onChoose: () => onEnd("close") },
            {
              text: "Delete stream…",
              isDanger: true,
              // The dialog has to know which stream it shows.
              isDisabled: isGone || facts === undefined && !isDenied,
              onChoose: () => onEnd("delete"),
            },
          ]}
        />
        <button
          ref={appendButton}
          type="button"
          class="primary"
          disabled={!canAppend}
          aria-expanded={isAppending}
          onClick={() => isAppending ? closeComposer() : onAppending(true)}
        >
          <Icon name="append" />
          Append
        </button>
      </Heading>
      {/* A draft stays while the user changes the token. */}
      {isAppending && (!isGone && !isClosed || !outbox.isEmpty)
        ? (
          <Composer
            name={{ ...name, incarnation: facts?.incarnation }}
            contentType={facts?.contentType}
            onClose={closeComposer}
          />
        )
        : null}
    </>
  );
}
