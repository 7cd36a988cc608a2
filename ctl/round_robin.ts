import { CallError, type NodeClient } from "./client.ts";
import { retrying } from "./retry.ts";

/** How long to keep retrying after the first failure. */
const TROUBLE_MS_MAX = 20_000;
/**
 * For each list of nodes, a counter that picks the next node to ask. The key is the list's first
 * client object, so that commands don't share a counter.
 */
const turns = new WeakMap<NodeClient, number>();

/**
 * Asks one node after another, until one responds. Impaired and silent nodes come last.
 *
 * @param shouldRetry whether to retry after this error
 * @throws {CallError} the last error
 */
export async function askInTurn<T>(
  nodes: readonly NodeClient[],
  ask: (node: NodeClient) => Promise<T>,
  shouldRetry = (error: CallError): boolean => error.isTransient,
): Promise<T> {
  const first = nodes[0] as NodeClient; // a manifest has at least one
  const turn = turns.get(first) ?? 0, start = turn % nodes.length;
  turns.set(first, turn + 1);
  const order = await fittestFirst([...nodes.slice(start), ...nodes.slice(0, start)]);
  let attempts = 0;
  return await retrying(
    () => ask(order[attempts++ % order.length] ?? first),
    (error, _, ms) => error instanceof CallError && shouldRetry(error) && ms <= TROUBLE_MS_MAX,
    nodes.length,
  );
}

/** Moves impaired and silent nodes to the end, because a request to them can hang for a minute. */
export async function fittestFirst(nodes: readonly NodeClient[]): Promise<readonly NodeClient[]> {
  if (nodes.length === 1) return nodes;
  const areFit = await Promise.all(nodes.map((node) => node.isFit()));
  return [...nodes.filter((_, at) => areFit[at]), ...nodes.filter((_, at) => !areFit[at])];
}
