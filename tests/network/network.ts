/**
 * Machines on a bridge that has no route to the outside.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Drop, Machine } from "./machine.ts";

/** Matches what an MTU black hole drops. */
export const LARGE_PACKETS = "ip length > 1400";

/** Reserved for tests of networks (RFC 2544). Servers need no tokens for these addresses. */
const SUBNET = "198.18.0";
const BRIDGE = "bridge0";
/** With segmentation offload, many TCP segments would cross a link, and be dropped, as one packet. */
const NO_OFFLOAD = ["gso_max_segs", "1"];

/** Returns a match for a random share of the packets. */
export function randomPackets(percent: number): string {
  return `numgen random mod 100 < ${percent}`;
}

/** The network of a test. The kernel removes it when the test ends. */
export class Network {
  /** The machine of the test's own code, such as `fetch()` and `Deno.listen()`. */
  readonly local: Machine = new Machine(`${SUBNET}.254`, []);
  readonly #added: Machine[] = [];
  #count = 0;

  private constructor() {}

  /** Only for `networkTest()`, because it changes the network namespace of this process. */
  static async create(): Promise<Network> {
    const network = new Network();
    await network.local.run("ip", "link", "add", BRIDGE, "type", "bridge");
    // Otherwise, the bridge changes to the lowest MAC address of its ports, and ARP caches go stale.
    await network.local.run("ip", "link", "set", BRIDGE, "address", "02:00:00:00:00:01");
    await bringUp(network.local, BRIDGE);
    return network;
  }

  /** Adds a machine. Their addresses end with 1, 2 and so on, and their interface is `eth0`. */
  async add(): Promise<Machine> {
    const number = ++this.#count, port = `port${number}`;
    const pid = String(await this.#holdNamespaces());
    // Entering a mount namespace changes the working directory.
    const enter = ["nsenter", "--target", pid, "--net", "--mount", "env", "--chdir", Deno.cwd()];
    const machine = new Machine(`${SUBNET}.${number}`, enter);
    const pair = ["type", "veth", "peer", "name", "eth0", "netns", pid];
    await this.local.run("ip", "link", "add", port, "up", "master", BRIDGE, ...pair);
    await bringUp(machine, "eth0");
    this.#added.push(machine);
    return machine;
  }

  /**
   * Drops packets between a machine and others, in both directions.
   *
   * @param match an nftables match for the packets. Default: all.
   */
  async cut(machine: Machine, others: readonly Machine[], match = ""): Promise<Drop> {
    const addresses = others.map(({ address }) => address).join(", ");
    const drops = await Promise.all([
      machine.drop(`ip saddr { ${addresses} } ${match}`),
      ...others.map((other) => other.drop(`ip saddr ${machine.address} ${match}`)),
    ]);
    return {
      packets: async () => {
        const counts = await Promise.all(drops.map((drop) => drop.packets()));
        return counts.reduce((sum, count) => sum + count);
      },
      remove: async () => void await Promise.all(drops.map((drop) => drop.remove())),
    };
  }

  /** Lets all packets pass again. */
  async heal(): Promise<void> {
    await Promise.all([this.local, ...this.#added].map((machine) => machine.heal()));
  }

  /** Starts a process that keeps new namespaces alive, and returns its id once it is in them. */
  async #holdNamespaces(): Promise<number> {
    const hold = "echo; exec sleep infinity";
    const holder = this.local.spawn("unshare", "--net", "--mount", "sh", "-c", hold);
    const { done } = await holder.stdout.getReader().read();
    assert.ok(!done, "can't create the namespaces of a machine");
    return holder.pid;
  }
}

async function bringUp(machine: Machine, device: string): Promise<void> {
  await machine.run("ip", "link", "set", "lo", "up");
  await machine.run("ip", "address", "add", `${machine.address}/24`, "dev", device);
  await machine.run("ip", "link", "set", device, ...NO_OFFLOAD, "up");
}
