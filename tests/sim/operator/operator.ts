/**
 * The operator: its computer, and how it chooses nodes and runs commands.
 *
 * @module
 */

import type { Health } from "../../../protocol/mod.ts";
import type { CtlResult } from "../../ctl/ctl.ts";
import { type SimCommand, SimCtl } from "../ctl.ts";
import type { SimDisk } from "../disk.ts";
import { SimProcess } from "../globals.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";
import { checkProgress } from "./check_progress.ts";
import { Checks } from "./checks.ts";
import { canLose } from "./faults.ts";
import { adminUrl, clientUrl, type Site } from "./site.ts";
import type { Writer } from "./users.ts";

/** No cluster of a run has a node with this id. */
const UNKNOWN_ID = 19;
/** After this time, the operator loses patience with a command or a request. */
const PATIENCE_MS = 40_000;
/** What only a bug prints. */
export const BUG = /\b(undefined|NaN)\b|\[object |is not (a function|iterable)|invariant/;

/** The actor that runs the rows of `COMMANDS` and `FAULTS`. */
export class Operator {
  readonly site: Site;
  readonly random: SimRandom;
  readonly writers: readonly Pick<Writer, "name" | "mayLoseSince">[];
  checks: Checks;
  /** Whether it makes no mistakes, and nothing interrupts it. */
  isCareful = false;
  /** The machine that something has happened to last. */
  recent: SimNode | undefined;
  /** Called whenever a request of the operator reaches a machine. */
  onRequest: (machine: SimNode) => void = () => {};
  /** The command that it has started last. */
  command: SimCommand | undefined;
  readonly #ctl: SimCtl;
  /** By name of the process. */
  readonly #verbs = new Map<string, string | undefined>();
  /** Names of the processes whose requests have arrived. */
  readonly #senders = new Set<string>();
  /** By content: the name of each manifest that was written. */
  readonly #manifests = new Map<string, Promise<string>>();

  constructor(
    site: Site,
    random: SimRandom,
    writers: readonly Pick<Writer, "name" | "mayLoseSince">[],
  ) {
    this.site = site;
    this.random = random;
    this.writers = writers;
    this.checks = new Checks(site, site.plan.nodes);
    this.#ctl = new SimCtl({ clock: site.clock, random: random.fork(), trace: site.trace });
    site.http.observers.add((request) => {
      this.#senders.add(request.sender);
      const verb = this.#verbs.get(request.sender);
      const machine = site.at(request.url.hostname);
      if (verb !== undefined && machine !== undefined) this.onRequest(machine);
      // `replace-node` gives no permission to lower the number of voters.
      return this.checks.arrived(request, verb !== "replace-node");
    });
  }

  /** The machines in service that have got an id. */
  get nodes(): SimNode[] {
    return this.site.inService.filter(({ nodeId }) => nodeId !== undefined);
  }

  /** The disk of the operator's computer. */
  get disk(): SimDisk {
    return this.#ctl.disk;
  }

  /** Any node, but often the one that something has just happened to, where faults tend to be. */
  anyNode(): SimNode {
    const { nodes, recent, random } = this;
    return recent && nodes.includes(recent) && random.chance(0.4) ? recent : oneOf(random, nodes);
  }

  /** The id of a node as the operator types it. */
  typed({ nodeId = UNKNOWN_ID }: SimNode = this.anyNode()): number {
    if (this.isCareful || !this.random.chance(0.1)) return nodeId;
    return oneOf(this.random, [UNKNOWN_ID, nodeId + 1]);
  }

  /** Ids of some nodes, seldom fewer than three. */
  someIds(): number[] {
    const { random, nodes } = this;
    const count = random.chance(0.15) ? 1 + random.below(2) : 3 + random.below(3);
    while (nodes.length > count) nodes.splice(random.below(nodes.length), 1);
    return nodes.map((node) => this.typed(node));
  }

  anyGroup(): number {
    return this.random.below(this.site.plan.groups);
  }

  /**
   * Runs `ursulactl`, and sometimes interrupts it.
   *
   * @param through the only node that it is told of. By default, it gets a manifest with all.
   */
  async ctl(line: string, through?: SimNode, stdin = ""): Promise<CtlResult> {
    const { site, random } = this;
    const nodes = through ? ["--url", clientUrl(through)] : ["--config", await this.#manifest()];
    const args = line.split(" ");
    const shell = async (hostname: string) => {
      const machine = site.at(hostname);
      if (machine === undefined) return 0;
      // The command can't know of a fault that has only just happened.
      if (site.plan.isMemory && !this.isCareful && !canLose(this, machine)) return 1;
      await site.restart(machine);
      return 0;
    };
    const startedMs = site.nowMs;
    const command = this.command = this.#ctl.start([...args, ...nodes], { shell, stdin });
    this.#verbs.set(command.name, args[0]);
    const timers = [site.clock.setTimer(PATIENCE_MS, command.kill)];
    if (!this.isCareful && random.chance(0.15)) {
      const end = oneOf(random, [command.interrupt, command.kill]);
      timers.push(site.clock.setTimer(random.next() * oneOf(random, [100, 3_000]), end));
    }
    const result = await command.result;
    for (const timer of timers) timer.cancel();
    checkProgress(line, result, site.nowMs - startedMs, this.#senders.has(command.name));
    // A row that no longer fits the verb would test nothing.
    if (/unknown (option|command)|required option/.test(result.stderr)) {
      throw new Error(`${line}: ${result.stderr}`);
    }
    const output = result.stdout + result.stderr;
    if (BUG.test(output)) throw new Violation("output", `${line} prints: ${output}`);
    return result;
  }

  /** Sends an admin request as `curl` would. Returns the body if it has succeeded. */
  request(method: string, path: string, to = this.anyNode()): Promise<string | undefined> {
    this.#verbs.set("curl", "curl");
    return new SimProcess("curl").run(async () => {
      try {
        const signal = AbortSignal.timeout(PATIENCE_MS);
        const response = await fetch(adminUrl(to) + path, { method, signal });
        const text = await response.text();
        return response.ok ? text : undefined;
      } catch {
        // The trace says why there was no response.
        return undefined;
      }
    });
  }

  /** Runs `status`, and checks what it says. Undefined if it was interrupted. */
  async status(): Promise<Health | undefined> {
    const askedMs = this.site.nowMs;
    const { stdout } = await this.ctl("status --json");
    if (stdout === "") return undefined;
    const { health } = JSON.parse(stdout);
    this.checks.health.said(health, askedMs);
    return health;
  }

  #manifest(): Promise<string> {
    const nodes = this.nodes.map((node) => ({ id: node.nodeId, http_url: clientUrl(node) }));
    const text = JSON.stringify({ nodes });
    const name = `nodes-${this.#manifests.size}.json`;
    const written = this.#manifests.get(text) ?? this.#ctl.writeFile(name, text).then(() => name);
    this.#manifests.set(text, written);
    return written;
  }
}

/** Something that can happen in a run: one row of `COMMANDS` or `FAULTS`. */
export interface Step {
  /** How often it is chosen, compared with others. */
  readonly weight: number;
  /** Whether it makes sense now. By default, it always does. */
  readonly when?: (operator: Operator) => boolean;
  /** Whether it needs a cluster that works, and nothing else may begin meanwhile. */
  readonly isProcedure?: boolean;
  readonly run: (operator: Operator) => Promise<unknown>;
}
