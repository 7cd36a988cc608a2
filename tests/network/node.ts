/**
 * A node of a cluster on a machine of its own.
 *
 * @module
 */

import { ClusterNode } from "../cluster/cluster_node.ts";
import type { Program } from "../cluster/hosts.ts";
import { type Address, textOf } from "../cluster/link.ts";
import { LocalHost } from "../cluster/local_hosts.ts";
import { serverCommand } from "../server.ts";
import type { Machine } from "./machine.ts";

/** The ports of every node. */
export const PORTS = { client: 4437, admin: 4438, peer: 4439 } as const;

/** A node whose `adminUrl` only works on its own machine, because that API listens on loopback. */
export class NetworkNode extends ClusterNode {
  readonly machine: Machine;

  constructor(id: number, machine: Machine, args: readonly string[], env: ClusterNode["env"]) {
    super(id, new MachineHost(machine), args, env);
    this.machine = machine;
  }
}

class MachineHost extends LocalHost {
  override readonly address: Address;
  override readonly admin: Address = { hostname: "127.0.0.1", port: PORTS.admin };
  override readonly peer: Address;
  readonly #machine: Machine;

  constructor(machine: Machine) {
    super(`${Deno.makeTempDirSync()}/node`, false);
    this.#machine = machine;
    this.address = { hostname: machine.address, port: PORTS.client };
    this.peer = { hostname: machine.address, port: PORTS.peer };
  }

  override start({ args, env, command = serverCommand() }: Program): Promise<void> {
    return super.start({
      args: ["--listen", textOf(this.address), "--cluster-listen", textOf(this.peer), ...args],
      env,
      command: this.#machine.command(...command),
    });
  }
}
