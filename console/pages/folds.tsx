import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { FoldList } from "../../protocol/admin/schemas/folds.ts";
import { sendForJson } from "../api/server.ts";
import { hashOf, routeOfStream } from "../route.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Heading } from "../ui/heading.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { FoldError } from "./fold.tsx";

const REFRESH_MS = 3000;

/** The streams whose folds have failed. */
export function FoldsPage() {
  const { value, error } = useLoaded(
    (signal) => sendForJson<FoldList>(ADMIN_PATHS.folds, { signal }),
    [],
    { everyMs: REFRESH_MS, keep: "folds" },
  );
  const failed = value?.folds.flatMap(({ bucket, stream, error }) => {
    if (error === null) return [];
    const path = `${bucket}/${stream}`, to = routeOfStream(path);
    return (
      <li key={path}>
        <a href={hashOf({ ...to, beside: "details" })}>
          <bdi>{visibleLine(path)}</bdi>
        </a>
        <FoldError name={to} error={error} />
      </li>
    );
  });
  // The server lists failed folds first.
  const isCut = value?.has_more && value.folds.at(-1)?.error;
  return (
    <section class="page">
      <Heading path={[]} title="Failed folds" />
      <div class="scroll">
        {failed === undefined ? <Placeholder error={error} isLoading /> : (
          <>
            <Outdated error={error} />
            <ul class="letters folds" aria-label="Failed folds">{failed}</ul>
            {failed.length === 0 ? <p class="empty">No fold has failed.</p> : null}
            {isCut ? <p class="empty">These are the first {failed.length}.</p> : null}
          </>
        )}
      </div>
      <Command path={ADMIN_PATHS.folds} />
    </section>
  );
}
