/**
 * A node of a cluster: a server with fixed addresses that can be stopped and started.
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import type { ServerProcess } from "../server.ts";
import type { Host } from "./hosts.ts";
import { type Address, textOf } from "./link.ts";
import { LocalHost } from "./local_hosts.ts";

/** The state of a node according to the test. */
export type NodeState = "down" | "up" | "paused";

/** The state of a group from `GET /__ursula/metrics`. */
export interface GroupReport {
  readonly id: number;
  /** Id of the leader, according to this node. */
  readonly leader: number | undefined;
  readonly term: number;
  readonly appliedIndex: number;
  /** Size of the messages that aren't in an object yet. */
  readonly hotBytes: number;
}

const POLL_MS = 20;
const PROBE_MS_MAX = 3_000;
/** Unlike a probe, a request for metrics isn't repeated. */
const METRICS_MS_MAX = 30_000;

export class ClusterNode {
  readonly id: number;
  /** URLs of the client API and the admin API, without a slash at the end. */
  readonly url: string;
  readonly adminUrl: string;
  /** Host and port of the client API. */
  readonly address: Address;
  /** Host and port for other nodes. */
  readonly peer: Address;
  readonly dataDir: string;
  readonly host: Host;
  /** Flags for the next start. */
  args: readonly string[];
  /** Environment variables for the next start. */
  env: Readonly<Record<string, string>>;
  /** The program and its first arguments for the next start. Default: this checkout. */
  command: readonly string[] | undefined;
  #state: NodeState = "down";
  #starting: Promise<void> = Promise.resolve();
  #probes = 0;

  constructor(id: number, host: Host, args: readonly string[], env: ClusterNode["env"]) {
    this.id = id;
    this.host = host;
    this.address = host.address;
    this.peer = host.peer;
    this.url = `http://${textOf(host.address)}`;
    this.adminUrl = `http://${textOf(host.admin)}`;
    this.dataDir = host.dataDir;
    this.args = args;
    this.env = env;
  }

  /** Its process. @throws in a simulation */
  get server(): ServerProcess {
    assert.ok(this.host instanceof LocalHost, "a simulated node has no process");
    return this.host.server;
  }

  /** The state of the node according to the test. */
  get state(): NodeState {
    return this.#state;
  }

  get alive(): boolean {
    return this.host.alive;
  }

  /** Starts the process without waiting, because a single node of a cluster never becomes ready. */
  launch(): Promise<void> {
    assert.equal(this.#state, "down");
    this.#state = "up";
    this.#starting = this.host.start(this);
    this.#starting.catch(() => {});
    return Promise.resolve();
  }

  /** Resolves when the process that was launched last listens. */
  listening(): Promise<void> {
    return this.#starting;
  }

  /** Starts the process and waits until it is ready. */
  async start(): Promise<void> {
    await this.launch();
    await this.ready();
  }

  /** Resolves when `/readyz` returns 200 and a create and an append are successful. */
  async ready(timeoutMs = 120_000): Promise<void> {
    let last = "";
    const isReady = async () => {
      if (!this.alive) await this.#starting;
      if (!this.alive) throw new Error(`node ${this.id} ended:\n${await this.log()}`);
      last = await this.#probe().catch(String);
      return last === "";
    };
    await eventually(isReady, () => `node ${this.id} is ready: ${last}`, timeoutMs, POLL_MS);
    await this.#starting;
  }

  async kill(): Promise<void> {
    this.#state = "down";
    await this.host.kill();
    await this.#starting.catch(() => {});
  }

  /** Stops the process with SIGTERM. The exit code must be 0. */
  async stop(): Promise<void> {
    this.#state = "down";
    await this.host.stop();
    await this.#starting.catch(() => {});
  }

  /** Pauses the process with SIGSTOP. Its connections stay open. */
  pause(): void {
    this.#state = "paused";
    this.host.pause();
  }

  /** Continues the process with SIGCONT. */
  continue(): void {
    this.#state = "up";
    this.host.continue();
  }

  /** Deletes the data directory. The node must be down. */
  async wipe(): Promise<void> {
    assert.equal(this.#state, "down");
    await this.host.remove(this.dataDir);
  }

  /** Returns the output of all starts. */
  log(): Promise<string> {
    return this.host.log();
  }

  /** Returns the state of its groups. */
  async groups(): Promise<GroupReport[]> {
    const response = await fetch(`${this.url}/__ursula/metrics`, {
      signal: AbortSignal.timeout(METRICS_MS_MAX),
    });
    const { raft_groups } = await response.json() as {
      raft_groups: Record<string, number | string | null>[];
    };
    return raft_groups.map((group) => ({
      id: Number(group.id),
      // The id of a member is `${nodeId}.${storeId}`.
      leader: group.leader_id ? Number(String(group.leader_id).split(".")[0]) : undefined,
      term: Number(group.current_term),
      appliedIndex: Number(group.last_applied_index),
      hotBytes: Number(group.hot_bytes),
    }));
  }

  /** Returns why the node isn't ready, or an empty text if it is. */
  async #probe(): Promise<string> {
    const ready = await this.#ask("/readyz", "GET");
    if (ready.status !== 200) return `/readyz: ${ready.text}`;
    const path = `/v1/stream/probes/${this.id}-${this.#probes++}`;
    const created = await this.#ask(path, "PUT");
    if (created.status !== 201) return `create: ${created.status} ${created.text}`;
    const appended = await this.#ask(path, "POST", "ready");
    return appended.status === 204 ? "" : `append: ${appended.status} ${appended.text}`;
  }

  async #ask(path: string, method: string, body?: string) {
    const response = await fetch(this.url + path, {
      method,
      headers: { "content-type": "text/plain" },
      body,
      signal: AbortSignal.timeout(PROBE_MS_MAX),
    });
    return { status: response.status, text: await response.text() };
  }
}
