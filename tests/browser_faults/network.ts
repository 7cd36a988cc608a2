/**
 * The way between a client and the nodes of a cluster, and what can go wrong on it.
 *
 * @module
 */

import type { Cluster } from "../cluster/cluster.ts";
import { Link } from "../cluster/link.ts";
import { pause } from "../crash/random.ts";
import { WebProxy } from "./web_proxy.ts";

const FAULT_MS_MAX = 3_000;

/** An address for clients, with a link that can fail and a proxy that caches. */
export interface Route {
  readonly link: Link;
  readonly url: string;
}

/** Faults by their names. Each resolves when it is over, unless it lasts. */
export type Faults = Record<string, () => Promise<void> | void>;

/** Opens a route. `target` returns the URL of a node for every request. */
export function openRoute(resources: AsyncDisposableStack, target: () => string): Route {
  const proxy = resources.use(WebProxy.open(target));
  const link = resources.use(Link.open(() => proxy.address));
  return { link, url: `http://127.0.0.1:${link.address.port}` };
}

/**
 * @param direct routes of clients that notice silence
 * @param others routes of clients that don't
 * @param next returns random numbers from 0 to 1
 */
export function networkFaults(
  cluster: Cluster,
  direct: readonly Route[],
  others: readonly Route[],
  next: () => number,
): Faults {
  const pick = <T>(items: readonly T[]) => items[Math.floor(next() * items.length)] as T;
  const all = [...direct, ...others];
  return {
    "connections go silent": () => pick(direct).link.forget(),
    "a response goes silent": () => pick(direct).link.forget(1 + Math.floor(next() * 20_000)),
    "connections break": async () => {
      const { link } = pick(all);
      link.break();
      await pause(next() * FAULT_MS_MAX / 2);
      link.heal();
    },
    "nothing gets through": async () => {
      const { link } = pick(all);
      link.cut();
      await pause(next() * FAULT_MS_MAX);
      link.heal();
    },
    "slow": () => {
      pick(all).link.delayMs = next() * 200;
    },
    "a node hangs": async () => {
      const node = pick(cluster.nodes);
      node.pause();
      await pause(next() * FAULT_MS_MAX);
      node.continue();
    },
  };
}
