/**
 * Nodes as processes on the loopback interface.
 *
 * @module
 */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { cp } from "node:fs/promises";
import manifest from "../../deno.json" with { type: "json" };
import { systemDisk } from "../../io/disk.ts";
import { isLong } from "../long.ts";
import { isOwnProgram, serverCommand, type ServerOptions, ServerProcess } from "../server.ts";
import type { Host, Hosts, HostsOptions, Program } from "./hosts.ts";
import { type Address, Link, Wire } from "./link.ts";
import { freePorts } from "./ports.ts";

const imports = {
  ...manifest.imports,
  [import.meta.resolve("../../shard/load/stalls.ts")]: import.meta.resolve(
    "../fixtures/patient_stalls.ts",
  ),
};
/** Unlike `--preload`, an import map reaches every thread. */
const IMPORT_MAP = `--import-map=data:application/json;base64,${btoa(JSON.stringify({ imports }))}`;
/** The long run tests the server as it is. */
const PATIENT = isLong || isOwnProgram ? undefined : serverCommand().toSpliced(-1, 0, IMPORT_MAP);

/** The processes of a cluster. With `links`, there is a {@linkcode Link} between them in each direction. */
export class LocalHosts implements Hosts {
  readonly all: readonly LocalHost[];
  readonly wires: Wire[] = [];
  readonly #folder = Deno.makeTempDirSync({ prefix: "ursula-cluster-" });
  readonly #links = new Map<string, Link>();
  readonly #patienceFile = `${this.#folder}/patience`;

  constructor({ count, memory, links }: HostsOptions) {
    this.all = Array.from(
      { length: count },
      (_, at) => new LocalHost(`${this.#folder}/node-${at + 1}`, memory, this.#patienceFile),
    );
    if (!links) return;
    const ends = this.all.map(({ peer }) => ({ peer, out: new Wire(), in: new Wire() }));
    for (const [from, near] of ends.entries()) {
      this.wires.push(near.out, near.in);
      for (const [to, far] of ends.entries()) {
        if (from === to) continue;
        const passed = { out: [near.out, far.in], in: [far.out, near.in] };
        this.#links.set(`${from + 1}>${to + 1}`, Link.open(() => far.peer, passed));
      }
    }
  }

  /**
   * Keeps a stalled process from causing an election, until the test stops, kills or pauses a node.
   * A test with links is about failures from the start.
   */
  tolerateStalls(): void {
    if (this.#links.size === 0) Deno.writeTextFileSync(this.#patienceFile, "");
  }

  /** Returns the proxy for connections that `from` opens to `to`. */
  link(from: number, to: number): Link {
    const link = this.#links.get(`${from}>${to}`);
    if (link === undefined) throw new Error(`no link ${from}>${to}; ask for { links: true }`);
    return link;
  }

  route(from: number, to: number): Address {
    return this.#links.get(`${from}>${to}`)?.address ?? this.all[to - 1]?.peer ?? assert.fail();
  }

  delay(a: number, b: number, ms: number): void {
    this.link(a, b).delayMs = this.link(b, a).delayMs = ms;
  }

  cut(a: number, b: number, oneWay: boolean): void {
    this.link(a, b).cut(oneWay ? ["out"] : ["out", "in"]);
    this.link(b, a).cut(oneWay ? ["in"] : ["out", "in"]);
  }

  heal(): void {
    for (const link of this.#links.values()) link.heal();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(Array.from(this.#links.values(), (link) => link[Symbol.asyncDispose]()));
    await Deno.remove(this.#folder, { recursive: true });
  }
}

/** A server process with fixed ports. */
export class LocalHost implements Host {
  readonly address: Address;
  readonly admin: Address;
  readonly peer: Address;
  readonly disk = systemDisk;
  readonly dataDir: string;
  readonly server: ServerProcess;
  readonly #options: ServerOptions;
  readonly #patienceFile: string;

  /**
   * @param folder for its data and output
   * @param patienceFile see `patient_stalls.ts`
   */
  constructor(folder: string, memory: boolean, patienceFile = `${folder}/patience`) {
    const [port = 0, peerPort = 0] = freePorts(2);
    const hostname = "127.0.0.1";
    this.address = { hostname, port };
    this.admin = { hostname, port: port + 1 };
    this.peer = { hostname, port: peerPort };
    this.dataDir = `${folder}/data`;
    this.#options = { memory, dataDir: this.dataDir };
    this.#patienceFile = patienceFile;
    this.server = new ServerProcess(this.#options, folder);
    Deno.mkdirSync(folder);
  }

  get alive(): boolean {
    return this.server.alive;
  }

  start({ args, env, command = PATIENT }: Program): Promise<void> {
    Object.assign(this.#options, { env: { ...env, PATIENCE_FILE: this.#patienceFile }, command });
    // If a flag is repeated, the last one is used.
    return this.server.restart([
      ...["--listen", `127.0.0.1:${this.address.port}`],
      ...["--admin-listen", `127.0.0.1:${this.admin.port}`],
      ...args,
    ]);
  }

  async stop(): Promise<void> {
    this.#expectFailover();
    const status = await this.server.stop();
    assert.deepEqual(status, { code: 0, signal: null }, `after SIGTERM\n${await this.log()}`);
  }

  async kill(): Promise<void> {
    this.#expectFailover();
    if (this.alive) await this.server.kill();
  }

  pause(): void {
    this.#expectFailover();
    Deno.kill(this.server.pid, "SIGSTOP");
  }

  continue(): void {
    Deno.kill(this.server.pid, "SIGCONT");
  }

  remove(path: string): Promise<void> {
    return Deno.remove(path, { recursive: true });
  }

  move(from: string, to: string): Promise<void> {
    return Deno.rename(from, to);
  }

  async save(): Promise<() => Promise<void>> {
    const copy = `${this.dataDir}-copy`;
    await cp(this.dataDir, copy, { recursive: true });
    return async () => {
      await this.remove(this.dataDir);
      await Deno.rename(copy, this.dataDir);
    };
  }

  async log(): Promise<string> {
    return await this.server.stdout() + await this.server.stderr();
  }

  #expectFailover(): void {
    rmSync(this.#patienceFile, { force: true });
  }
}
