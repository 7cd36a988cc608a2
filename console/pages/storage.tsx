import { useState } from "preact/hooks";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { BackupList, BackupSummary } from "../../protocol/admin/schemas/backups.ts";
import { formatSize } from "../../protocol/values.ts";
import { beginBackup, type ClusterNode, readBackups, readNodes } from "../api/cluster.ts";
import { formatAgo, formatCount, formatTime, plural } from "../text/numbers.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Heading } from "../ui/heading.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { NextBackup, started, StartedBackup } from "./backup_status.tsx";

const NODES_MS = 5000;
const BACKUPS_MS = 10_000;
/** The warnings that say that cold storage fails now. */
const FAILING = new Set(["cold_failing", "cold_uploads", "cold_reads", "cold_work"]);

/** Disks, cold storage and backups. */
export function StoragePage() {
  const { value: nodes, error } = useLoaded(readNodes, [], { everyMs: NODES_MS, keep: "nodes" });
  const backups = useLoaded(readBackups, [], { everyMs: BACKUPS_MS, keep: "backups" });
  const [isAsking, setAsking] = useState(false);
  // Backups need a store that all nodes share.
  const isAutomatic = nodes?.some(({ report }) => (report?.backups?.interval_ms ?? 0) > 0) ?? false;
  return (
    <section class="page">
      <Heading path={[]} title="Storage">
        {isAutomatic
          ? <button type="button" onClick={() => setAsking(true)}>Back up now</button>
          : null}
      </Heading>
      <div class="scroll">
        {nodes === undefined ? <Placeholder error={error} isLoading /> : (
          <>
            <Outdated error={error} />
            <DisksTable nodes={nodes} />
          </>
        )}
        <h2>Backups</h2>
        {nodes !== undefined && isAutomatic ? <NextBackup nodes={nodes} /> : null}
        <StartedBackup onDone={backups.reload} />
        {backups.value === undefined ? <Placeholder error={backups.error} isLoading /> : (
          <>
            <Outdated error={backups.error} />
            <BackupsTable list={backups.value} isAutomatic={isAutomatic} />
          </>
        )}
      </div>
      <Command path={ADMIN_PATHS.backups} />
      {isAsking ? <BackUpDialog onClose={() => setAsking(false)} /> : null}
    </section>
  );
}

function DisksTable({ nodes }: { nodes: readonly ClusterNode[] }) {
  const columns = [
    "Node",
    "Free disk",
    "Journal",
    "Cold storage",
    "Stored size",
    "Upload backlog",
    "Failed uploads and reads since start",
  ];
  return (
    <div class="wide">
      <table>
        <thead>
          <tr>{columns.map((column) => <th key={column} scope="col">{column}</th>)}</tr>
        </thead>
        <tbody>
          {nodes.map(({ id, report }) => {
            const { bounds, journal, cold, warnings = [] } = report ?? {};
            const free = bounds?.["disk_free_bytes"]?.now;
            const failures = (cold?.upload_failures ?? 0) + (cold?.read_failures ?? 0);
            const isFailing = warnings.some(({ code }) => FAILING.has(code));
            return (
              <tr key={id}>
                <th scope="row">{id}</th>
                <td>{free === undefined ? "–" : formatSize(free)}</td>
                <td>{journal ? formatSize(journal.bytes) : "–"}</td>
                <td>
                  {cold ? `${formatSize(cold.bytes)} in ${plural(cold.objects, "object")}` : "–"}
                </td>
                <td>{cold ? formatSize(cold.stored_bytes) : "–"}</td>
                <td>{cold ? formatSize(cold.backlog_bytes) : "–"}</td>
                <td class={failures > 0 && isFailing ? "problem" : ""}>
                  {cold ? formatCount(failures) : "–"}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

function BackupsTable(
  { list: { backups }, isAutomatic }: { list: BackupList; isAutomatic: boolean },
) {
  if (backups.length === 0) {
    return (
      <p class="empty">
        {isAutomatic
          ? "There are no backups yet."
          : "This cluster makes no automatic backups. To make one, run: ursulactl backup --to " +
            "FOLDER"}
      </p>
    );
  }
  return (
    <>
      <p class="backup minor">
        Backups share the messages in cold storage with the cluster, so their extra space doesn't
        include those messages.
      </p>
      <div class="wide">
        <table>
          <thead>
            <tr>
              <th scope="col">Time</th>
              <th scope="col">Streams</th>
              <th scope="col">Extra space</th>
              <th scope="col">Kept</th>
            </tr>
          </thead>
          <tbody>{backups.map((backup) => <BackupRow key={backup.id} backup={backup} />)}</tbody>
        </table>
      </div>
    </>
  );
}

function BackupRow({ backup: { at, streams, bytes, kept } }: { backup: BackupSummary }) {
  const atMs = Date.parse(at);
  return (
    <tr>
      <th scope="row">
        {formatTime(atMs)} <span class="minor">{formatAgo(atMs, Date.now())}</span>
      </th>
      <td>{formatCount(streams)}</td>
      <td>{formatSize(bytes)}</td>
      <td>{kept ? "Until you delete it" : "Until newer ones replace it"}</td>
    </tr>
  );
}

function BackUpDialog({ onClose }: { onClose: () => void }) {
  const run = async () => {
    started.value = { ...await beginBackup(), beganMs: Date.now() };
  };
  return (
    <Dialog title="Back up now?" action="Start backup" onAction={run} onClose={onClose}>
      <p>It stays until you delete it. This page shows its progress and its result.</p>
      <Command isWhole method="POST" path={ADMIN_PATHS.backups} />
    </Dialog>
  );
}
