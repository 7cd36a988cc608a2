import { CallError, type NodeClient } from "./client.ts";
import { pause } from "./time.ts";

/** How long to ask after the first failure. */
const TROUBLE_MS_MAX = 20_000;
const RETRY_MS = 500;
/** Lets each caller start with another node. By the first node, so each command counts by itself. */
const turns = new WeakMap<NodeClient, number>();

/**
 * Asks one node after another, until one responds.
 *
 * @param mayHelp whether to go on after this error
 * @throws {CallError} the last one
 */
export async function askInTurn<T>(
  nodes: readonly NodeClient[],
  ask: (node: NodeClient) => Promise<T>,
  mayHelp = (error: CallError): boolean => error.isTransient,
): Promise<T> {
  let untilMs: number | undefined;
  const first = nodes[0] as NodeClient; // a manifest has at least one
  for (let failures = 0;;) {
    const turn = turns.get(first) ?? 0;
    turns.set(first, turn + 1);
    const node = nodes[turn % nodes.length] ?? first;
    try {
      return await ask(node);
    } catch (error) {
      if (!(error instanceof CallError) || !mayHelp(error)) throw error;
      untilMs ??= performance.now() + TROUBLE_MS_MAX;
      if (performance.now() > untilMs) throw error;
    }
    if (++failures % nodes.length === 0) await pause(RETRY_MS);
  }
}
