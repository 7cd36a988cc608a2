/**
 * A node of a cluster: a server process with a fixed port that can be stopped and started.
 *
 * @module
 */

import assert from "node:assert/strict";
import { pause } from "../http/expect.ts";
import { type ServerOptions, ServerProcess } from "../server.ts";
import type { Address } from "./link.ts";

/** Options of a node. */
export interface ClusterNodeOptions {
  readonly id: number;
  /** Address for clients. */
  readonly address: Address;
  /** Address for other nodes. */
  readonly peer: Address;
  /** Directory for its data and output, which is deleted at the end. */
  readonly folder: string;
  readonly memory: boolean;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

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

export class ClusterNode implements AsyncDisposable {
  readonly id: number;
  /** URL of the client API without a slash at the end. Doesn't change. */
  readonly url: string;
  /** Host and port of the client API. */
  readonly address: Address;
  /** Host and port for other nodes. */
  readonly peer: Address;
  readonly dataDir: string;
  readonly server: ServerProcess;
  /** Flags for the next start. */
  args: readonly string[];
  readonly #folder: string;
  readonly #program: ServerOptions & { command?: readonly string[] };
  #state: NodeState = "down";
  #starting: Promise<void> = Promise.resolve();
  #probes = 0;

  constructor(options: ClusterNodeOptions) {
    this.id = options.id;
    this.address = options.address;
    this.peer = options.peer;
    this.url = `http://${options.address.hostname}:${options.address.port}`;
    this.#folder = options.folder;
    this.dataDir = `${options.folder}/data`;
    this.args = options.args;
    const program = { memory: options.memory, dataDir: this.dataDir, env: options.env };
    this.#program = program;
    this.server = new ServerProcess(program, options.folder);
  }

  /** The program and its first arguments for the next start. Default: this checkout. */
  set command(command: readonly string[] | undefined) {
    if (command === undefined) delete this.#program.command;
    else this.#program.command = command;
  }

  /** Environment variables for the next start. */
  set env(env: Readonly<Record<string, string>>) {
    Object.assign(this.#program, { env });
  }

  /** URL of the admin API. Changes with each start. */
  get adminUrl(): string {
    return this.server.adminUrl;
  }

  /** The state of the node according to the test. */
  get state(): NodeState {
    return this.#state;
  }

  get alive(): boolean {
    return this.server.alive;
  }

  /** Starts the process without waiting, because a single node of a cluster never becomes ready. */
  async launch(): Promise<void> {
    assert.equal(this.#state, "down");
    await Deno.mkdir(this.#folder, { recursive: true });
    this.#state = "up";
    // If a flag is repeated, the last one is used.
    const listen = ["--listen", `127.0.0.1:${this.address.port}`];
    this.#starting = this.server.restart([...listen, ...this.args]);
    this.#starting.catch(() => {});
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
    const deadline = performance.now() + timeoutMs;
    let last = "";
    while (performance.now() < deadline) {
      if (!this.alive) await this.#starting;
      if (!this.alive) throw new Error(`node ${this.id} ended:\n${await this.log()}`);
      last = await this.#probe().catch(String);
      if (last === "") return await this.#starting;
      await pause(POLL_MS);
    }
    throw new Error(`node ${this.id} is not ready after ${timeoutMs} ms: ${last}`);
  }

  async kill(): Promise<void> {
    this.#state = "down";
    if (this.alive) await this.server.kill();
    await this.#starting.catch(() => {});
  }

  /** Stops the process with SIGTERM. The exit code must be 0. */
  async stop(): Promise<void> {
    this.#state = "down";
    const exit = await this.server.stop();
    await this.#starting.catch(() => {});
    assert.deepEqual(exit, { code: 0, signal: null }, `node ${this.id} after SIGTERM`);
  }

  /** Pauses the process with SIGSTOP. Its connections stay open. */
  pause(): void {
    this.#state = "paused";
    Deno.kill(this.server.pid, "SIGSTOP");
  }

  /** Continues the process with SIGCONT. */
  continue(): void {
    this.#state = "up";
    Deno.kill(this.server.pid, "SIGCONT");
  }

  /** Deletes the data directory. The node must be down. */
  async wipe(): Promise<void> {
    assert.equal(this.#state, "down");
    await Deno.remove(this.dataDir, { recursive: true });
  }

  /** Returns the output of all starts. */
  async log(): Promise<string> {
    return await this.server.stdout() + await this.server.stderr();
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

  /** Kills the process if it is running, and deletes its directory. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await Deno.mkdir(this.#folder, { recursive: true });
    await this.server[Symbol.asyncDispose]();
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
