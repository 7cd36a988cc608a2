/**
 * Commands that repair a cluster that was set up as in `docs/deploy.md`. They run on the machine of
 * an operator, and use `ssh` for the nodes.
 *
 * @module
 */

import { isLoopback } from "../loopback.ts";
import { quoted } from "../shell.ts";
import type { ClusterState, NodeState } from "./health.ts";

/** A node's data directory, as `deploy/ursula.service` configures it. */
const DATA = "/var/lib/ursula";
const OPTIONS = "/etc/ursula/ursula.env";

/** The option that tells `ursulactl` where the nodes are, as `docs/deploy.md` uses it. */
const MANIFEST = "--config nodes.json";

/**
 * Returns commands that start unresponsive nodes. If only one node (`seenFrom`) reports them, it
 * may just have lost its connection to them. So the commands then start, but don't restart them.
 */
export function startCommands(nodes: readonly NodeState[], seenFrom?: number): string[] {
  const verb = seenFrom === undefined ? "restart" : "start";
  return hostsOf(nodes).map((host) => `ssh ${host} systemctl ${verb} ursula`);
}

/** A command line of `ursulactl`. @param manifest the options that say where the nodes are */
export function ctlCommand(verb: string, manifest = MANIFEST): string {
  return `ursulactl ${verb} ${manifest}`;
}

/**
 * Returns commands that mount the disks of nodes which run without their data, and then replace
 * these nodes.
 */
export function replaceCommands(nodes: readonly NodeState[], manifest?: string): string[] {
  const replace = nodes.map(({ id }) => ctlCommand(`replace-node --node ${id}`, manifest));
  return [...mountCommands(nodes), ...replace];
}

/**
 * Mounts the disks, and then begins a new cluster with the data of a node.
 *
 * @param lost nodes without data
 * @param source the node with the newest data; undefined if there is none
 */
export function recoverCommands(
  { nodes, manifest }: ClusterState,
  lost: readonly NodeState[],
  source: NodeState | undefined,
): string[] {
  const hosts = hostsOf(nodes);
  const [first] = hosts;
  if (source?.host === undefined || first === undefined || hosts.length < nodes.length) {
    return mountCommands(lost);
  }
  const each = `for host in ${hosts.join(" ")}; do`;
  const from = quoted(source.host);
  const recovery = [
    ...setAside(each),
    // The first node forms the new cluster, so copy the data to it if another node has it.
    ...(from === first ? [] : [
      `ssh ${from} tar -cf - -C $old . | ssh ${first} "rm -rf $old/* && tar -xf - -C $old"`,
    ]),
    `${each} ssh $host "echo URSULA_RECOVER=$old >> ${OPTIONS} && systemctl start ursula"; done`,
    ctlCommand("wait-ready", manifest),
  ];
  return [...mountCommands(lost), recovery.join("\n")];
}

/** Returns commands that mount the disks, and start a new cluster from the latest backup in S3. */
export function restoreCommands({ nodes, manifest }: ClusterState): string[] {
  const hosts = hostsOf(nodes);
  if (hosts.length < nodes.length) return [];
  const each = `for host in ${hosts.join(" ")}; do`;
  return [
    ...mountCommands(nodes),
    [
      ...setAside(each),
      `${each} ssh $host "echo URSULA_RECOVER=latest >> ${OPTIONS} && systemctl start ursula"; done`,
      ctlCommand("wait-ready", manifest),
    ].join("\n"),
  ];
}

/**
 * Returns commands that stop the nodes and move their data aside, because a new cluster needs empty
 * directories.
 */
function setAside(each: string): string[] {
  return [
    `old=${DATA}/lost-$(date +%s)`,
    `${each} ssh $host systemctl stop ursula; done`,
    `${each} ssh $host "mkdir $old && find ${DATA}/ -mindepth 1 -maxdepth 1 ! -name 'lost-*' ` +
    `-exec mv -t $old {} +"; done`,
  ];
}

/** Whether a node has no disk, so that it loses all its data if it stops. */
export function isInMemory({ metrics }: NodeState): boolean {
  return metrics?.journal === null;
}

/**
 * Whether all nodes keep their data in memory only. Nodes without metrics are assumed to be like
 * the others.
 */
export function areInMemory(nodes: readonly NodeState[]): boolean {
  const known = nodes.filter(({ metrics }) => metrics !== undefined);
  return known.length > 0 && known.every(isInMemory);
}

/** Returns commands that restart nodes with their disks mounted. */
export function mountCommands(nodes: readonly NodeState[]): string[] {
  return hostsOf(nodes.filter((node) => !isInMemory(node))).map((host) =>
    `ssh ${host} 'systemctl stop ursula; mount -a; systemctl start ursula'`
  );
}

/**
 * Returns the hosts that `ssh` can reach, quoted. A loopback address isn't one: the node was started by
 * hand, or is behind a tunnel. Returns an empty list if nodes share a machine, because each of them
 * then has a service with a different name.
 */
function hostsOf(nodes: readonly NodeState[]): string[] {
  const hosts = nodes.flatMap(({ host }) => host ?? [])
    .filter((host) => !isLoopback(host.replace(/^\[|\]$/g, "")));
  return new Set(hosts).size < hosts.length ? [] : hosts.map(quoted);
}
