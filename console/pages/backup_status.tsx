import { useEffect } from "preact/hooks";
import { UrsulaError } from "../../client/mod.ts";
import type { Operation } from "../../protocol/admin/schemas/backups.ts";
import { type ClusterNode, readOperation } from "../api/cluster.ts";
import { token } from "../api/server.ts";
import { nextBackup } from "../text/next_backup.ts";
import { formatCount, formatTime, plural } from "../text/numbers.ts";
import { useLoaded } from "../ui/loaded.ts";
import { explainError } from "../ui/problem.tsx";
import { createStore, useStore } from "../ui/store.ts";

const POLL_MS = 1000;

type Started = Operation & { readonly beganMs: number };

/** The backup that was last started in this tab. It outlasts a visit to another page. */
export const started = createStore<Started | undefined>(undefined);
token.follow(() => started.value = undefined);

/** When the next automatic backup is due, and why it is late. */
export function NextBackup({ nodes }: { nodes: readonly ClusterNode[] }) {
  const reports = nodes.flatMap(({ report }) => report?.backups ?? []);
  const { text, isOverdue } = nextBackup(reports, Date.now());
  const problem = reports.find(({ failing }) => failing)?.problem;
  return (
    <p class={isOverdue ? "backup problem" : "backup"}>
      {text} {problem ? explainError(problem) : null}
    </p>
  );
}

/** The progress and the result of {@linkcode started}. */
export function StartedBackup({ onDone }: { onDone: () => void }) {
  const operation = useStore(started);
  useEffect(() => {
    if (operation?.state === "done") onDone();
  }, [operation]);
  return (
    <div role="status">
      {operation === undefined
        ? null
        : operation.state === "running"
        ? <Progress first={operation} />
        : operation.state === "failed"
        ? (
          <p class="backup problem">
            {explainError(`your backup failed: ${operation.error}`)} It began at{" "}
            {formatTime(operation.beganMs)}.
          </p>
        )
        : <p class="backup">Your backup is complete.</p>}
    </div>
  );
}

/** Follows a backup, and replaces {@linkcode started} when it has ended. */
function Progress({ first }: { first: Started }) {
  const { value = first, error } = useLoaded(
    (signal) => readOperation(first.id, signal),
    [first.id],
    { everyMs: POLL_MS },
  );
  useEffect(() => {
    if (value.state !== "running" && started.value === first) {
      started.value = { ...first, ...value };
    }
  }, [value]);
  if (error === undefined) {
    const progress = `${formatCount(value.done)} of ${plural(value.total, "group")}`;
    return <p class="backup">Your backup is running: {progress}…</p>;
  }
  const why = error instanceof UrsulaError && error.status === 404
    ? "The node may have restarted. If the backup isn't in the list, start another one."
    : explainError(error);
  return <p class="backup problem">The result of your backup is unknown. {why}</p>;
}
