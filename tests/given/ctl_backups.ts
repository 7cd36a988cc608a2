/**
 * Simulates the backups of a {@linkcode GivenCluster} in its admin API:
 *
 * ```ts
 * planes.intercept = new GivenBackups(planes.cluster).respond;
 * ```
 *
 * @module
 */

import { createHash } from "node:crypto";
import {
  ADMIN_PATHS,
  type BackupFile,
  type BackupGroup,
  type BackupManifest,
  backupSummary,
  type NamedBackup,
  type Operation,
} from "../../protocol/mod.ts";
import type { GivenCluster } from "./ctl_cluster.ts";
import { refusal } from "./ctl_planes.ts";

/** The start of all keys. */
export const FORMATION = "f00d";
const FIRST_MS = Date.UTC(2026, 11, 20, 6);
const OBJECTS = "?objects";

export class GivenBackups {
  readonly files = new Map<string, string>();
  /** The newest first. */
  readonly backups: NamedBackup[] = [];
  /** The problems that a check of any backup finds. */
  problems: string[] = [];
  readonly #cluster: GivenCluster;
  readonly #isShared: boolean;
  /** Keys of the objects of each group and each state. */
  readonly #objects = new Map<number | string, string[]>();
  /** By node and path. */
  readonly #operations = new Map<string, Operation>();
  /** New backups by node that no client knows yet. Another start request returns them. */
  readonly #unseen = new Map<string, Operation>();
  #made = 0;

  constructor(cluster: GivenCluster, { isShared = true } = {}) {
    this.#cluster = cluster;
    this.#isShared = isShared;
  }

  /** Adds an object to a group and returns its key. */
  write(group: number, text: string): string {
    const objects = this.#objects.get(group) ?? [];
    const key = `${FORMATION}/${group}/${`${this.files.size}`.padStart(12, "0")}-1.object`;
    this.files.set(key, text);
    this.#objects.set(group, [...objects, key]);
    return key;
  }

  delete(group: number, key: string): void {
    this.files.delete(key);
    this.#objects.set(group, this.#objects.get(group)?.filter((one) => one !== key) ?? []);
  }

  make(kept: boolean): NamedBackup {
    const at = new Date(FIRST_MS + 60_000 * this.#made++).toISOString();
    const id = at.toLowerCase().replace(/[:.]/g, "-");
    const groups = this.#cluster.leaders.map((leader, group) => this.#state(group, leader, at));
    const manifest: BackupManifest = {
      format: 1,
      cluster_id: "given",
      formation: FORMATION,
      older_formations: [],
      group_count: groups.length,
      version: "0",
      began_at: at,
      ended_at: at,
      kept,
      groups,
    };
    this.files.set(`${FORMATION}/backups/${id}.json`, JSON.stringify(manifest));
    this.backups.unshift({ id, manifest });
    return { id, manifest };
  }

  /** Responds to `1 GET /path`, or returns undefined if it isn't about backups. */
  respond = (order: string): Response | undefined => {
    const [node = "", method, path = ""] = order.split(" ");
    if (path === ADMIN_PATHS.backups) {
      if (method === "POST") {
        const begun = this.#unseen.get(node) ?? this.#begin(node, { backup: this.make(true) });
        this.#unseen.set(node, begun);
        return Response.json(begun);
      }
      return Response.json({ backups: this.backups.map(backupSummary) });
    }
    const folder = ADMIN_PATHS.file("");
    if (path.startsWith(folder)) return this.#file(Number(node), path.slice(folder.length));
    if (path.startsWith(ADMIN_PATHS.operation(""))) {
      const operation = this.#operations.get(`${node} ${path}`);
      this.#unseen.delete(node);
      return operation === undefined ? refusal(404, "not_found") : Response.json(operation);
    }
    const at = this.backups.findIndex(({ id }) => path.startsWith(ADMIN_PATHS.backup(id)));
    if (at < 0) return undefined;
    if (method === "POST") return Response.json(this.#begin(node, { problems: this.problems }));
    return Response.json({ id: this.backups.splice(at, 1)[0]?.id });
  };

  /** Removes all operations, like a restart of a node. */
  restart(): void {
    this.#operations.clear();
    this.#unseen.clear();
  }

  #begin(node: string, result: Partial<Operation>): Operation {
    const [id, total] = [`${this.#operations.size + 1}`, this.#cluster.leaders.length];
    const done: Operation = { id, state: "done", done: total, total, ...result };
    this.#operations.set(`${node} ${ADMIN_PATHS.operation(id)}`, done);
    return { id, state: "running", done: 0, total };
  }

  #state(group: number, leader = 1, at: string): BackupGroup {
    const objects = this.#objects.get(group) ?? [];
    const text = `group ${group}: ${objects}`;
    const sha256 = createHash("sha256").update(text).digest("hex");
    const key = `${FORMATION}/backups/${group}/${sha256.slice(0, 16)}.state`;
    this.files.set(key, text);
    this.#objects.set(key, objects);
    const files: BackupFile[] = [{ key, size: text.length, sha256 }];
    const node = this.#isShared ? {} : { node_id: leader };
    return { group, at, index: 1, streams: 1, files, ...node };
  }

  #file(node: number, path: string): Response {
    const key = path.replace(OBJECTS, "");
    const text = this.files.get(key);
    const [, group = ""] = key.replace("backups/", "").split("/");
    const isElsewhere = !this.#isShared && this.#cluster.leaders[Number(group)] !== node;
    if (text === undefined || isElsewhere) return refusal(404, "not_found");
    if (path === key) return new Response(text);
    const objects = this.#objects.get(key)?.map((key) => {
      return { key, size: this.files.get(key)?.length ?? 1 };
    });
    return Response.json({ objects });
  }
}
