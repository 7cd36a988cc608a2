import { quoted } from "../../protocol/mod.ts";
import type { Cluster } from "../cluster.ts";
import type { Context } from "../context.ts";
import { Aborted, UsageError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import type { NodeAddress } from "../manifest.ts";
import { parseNodeIds } from "../options.ts";
import { duration, plural } from "../output.ts";
import { RollingRestart } from "../rolling.ts";
import { whyUnsafeToStop } from "../safety.ts";
import { pause } from "../time.ts";
import { DRY_RUN, flag, lagTolerance, progressTimeout, type Verb } from "../verb.ts";
import { leaderships } from "../view.ts";

/** Options of {@linkcode restart}. */
export interface RestartOptions {
  readonly restartCmd: string;
  /** Restart only these nodes, in this order. @default all nodes of the manifest */
  readonly nodes?: readonly number[];
  readonly lagTolerance: number;
  /** How long to wait for a restarted node that makes no progress, in ms. */
  readonly timeout: number;
  readonly dryRun?: boolean;
}

const POLL_MS = 200;
const DRAIN_EVERY_MS = 50;
/** Text that double quotes don't protect on Windows. */
const UNQUOTABLE = /["%\r\n]|\\$/;
/**
 * Matches a placeholder in the restart command. `{name}` and `{instance_id}` don't match after a
 * `$`, where they are shell variables. The others do.
 */
const PLACEHOLDER = /\{(?:node_id|host|http_url)\}|(?<!\$)\{(?:name|instance_id)\}/g;

export const RESTART_VERB: Verb = {
  synopsis: "restart",
  description: "do a rolling restart: one node at a time, without downtime",
  options: [
    flag(
      "--restart-cmd <cmd>",
      "command that restarts a node; may contain {node_id}, {host}, {http_url}, {name} and " +
        "{instance_id}",
    )
      .makeOptionMandatory(),
    flag("--nodes <ids>", "restart only these nodes, in this order, such as 2,3").argParser(
      parseNodeIds,
    ),
    lagTolerance(1_000),
    progressTimeout(300),
    DRY_RUN,
  ],
  run: restart,
};

/** Restarts the nodes one at a time, as {@linkcode RollingRestart} decides. */
async function restart(context: Context, options: RestartOptions): Promise<void> {
  const cluster = await context.cluster();
  const order = options.nodes ?? cluster.nodes.map(({ id }) => id);
  // Build every node's command now, so that an unknown node or a missing value fails before the
  // first restart, not halfway.
  for (const id of order) {
    fillIn(options.restartCmd, id, cluster.node(id).address, context.machine.usesCmd);
  }
  if (new Set(order).size < order.length) throw new UsageError("--nodes names a node twice");
  if (options.dryRun === true) return await plan(context, cluster, order, options);
  await roll(context, cluster, order, options);
}

async function roll(
  context: Context,
  cluster: Cluster,
  order: readonly number[],
  { restartCmd, lagTolerance, timeout }: RestartOptions,
): Promise<void> {
  const { machine, screen } = context;
  const startedMs = performance.now();
  const rolling = new RollingRestart({ order, lagMax: lagTolerance, backMs: timeout });
  using command = new LongCommand(context, {
    stopping: "stopping at the next safe point; press Ctrl-C again to stop immediately",
    nextStep: () => nextStep(context, rolling),
    exitCode: 1,
  });
  let nodeMs = startedMs;
  let printed = 0;
  for (;;) {
    const view = await cluster.view();
    const step = rolling.next(view, command.isInterrupted);
    for (const id of rolling.done.slice(printed)) {
      await screen.line(`node ${id} restarted in ${duration(performance.now() - nodeMs)}`);
      nodeMs = performance.now();
      printed++;
    }
    if (step.act === "end") {
      const { done, left } = rolling;
      const ms = Math.round(performance.now() - startedMs);
      const aborted = step.aborted ?? null;
      await screen.result({ done, left, aborted, duration_ms: ms });
      const next = command.isInterrupted ? `; ${howToContinue(left)}` : "";
      if (aborted !== null) throw new Aborted(`${aborted} (${remainder(done, left)})${next}`);
      return await screen.line(`restarted ${plural(done.length, "node")} in ${duration(ms)}`);
    }
    screen.progress(`${rolling.done.length}/${order.length} ${step.why}`);
    switch (step.act) {
      case "poll":
        await pause(POLL_MS);
        break;
      case "drain":
      case "undrain":
        // Ignore errors: the next poll shows whether it worked.
        await cluster.node(step.node)[step.act]().catch(() => {});
        await pause(DRAIN_EVERY_MS);
        break;
      case "run": {
        const ranMs = performance.now();
        const line = fillIn(
          restartCmd,
          step.node,
          cluster.node(step.node).address,
          machine.usesCmd,
        );
        rolling.ran(ranMs, await machine.shell(line));
      }
    }
  }
}

/** Returns advice for the operator after a forced exit, which can happen at any step. */
function nextStep({ nodeOptions }: Context, { left }: RollingRestart): string {
  const [id] = left;
  if (id === undefined) return "all nodes have restarted";
  return `node ${id} may be drained or down; ${howToContinue(left)}; to stop here, run ` +
    `"ursulactl undrain --node ${id} ${nodeOptions}" and check "ursulactl status ${nodeOptions}"`;
}

function howToContinue(left: readonly number[]): string {
  return `to continue, run this again with --nodes ${left.join(",")}`;
}

function remainder(done: readonly number[], left: readonly number[]): string {
  const names = (ids: readonly number[]) => ids.length === 0 ? "none" : ids.join(", ");
  return `restarted: ${names(done)}; left: ${names(left)}`;
}

/**
 * The command for a node, with the placeholders replaced by quoted values.
 *
 * @throws {UsageError} if the command has a placeholder for which the node has no value
 */
export function fillIn(
  command: string,
  id: number,
  address: NodeAddress,
  isForCmd = false,
): string {
  const values: Readonly<Record<string, string | undefined>> = {
    node_id: String(id),
    host: address.host,
    http_url: address.httpUrl,
    name: address.name ?? String(id),
    instance_id: address.instanceId,
  };
  return command.replace(PLACEHOLDER, (placeholder) => {
    const field = placeholder.slice(1, -1), value = values[field];
    if (value === undefined || value === "") {
      throw new UsageError(
        `--restart-cmd contains ${placeholder}, but node ${id} has no ${field}: ` +
          "set it, as a string, in the file that you pass to --config",
      );
    }
    return isForCmd ? quotedForCmd(value) : quoted(value);
  });
}

/** @throws {UsageError} if `cmd.exe` would interpret the value even in quotes */
function quotedForCmd(value: string): string {
  if (UNQUOTABLE.test(value)) {
    throw new UsageError(`--restart-cmd: ${JSON.stringify(value)} can't be quoted for cmd.exe`);
  }
  return quoted(value) === value ? value : `"${value}"`;
}

/** Prints what a restart would do, and whether it could start now. */
async function plan(
  { machine, screen }: Context,
  cluster: Cluster,
  order: readonly number[],
  { restartCmd, lagTolerance }: RestartOptions,
): Promise<void> {
  const view = await cluster.ledView();
  const steps = order.map((id) => {
    const node = view.nodes.find((node) => node.id === id);
    return {
      node_id: id,
      leaderships: node === undefined ? 0 : leaderships(node),
      command: fillIn(restartCmd, id, cluster.node(id).address, machine.usesCmd),
      obstacle: whyUnsafeToStop(view, id, lagTolerance) ?? null,
    };
  });
  await screen.result({ dry_run: true, steps });
  for (const { node_id, leaderships, command } of steps) {
    await screen.line(
      `node ${node_id}: move ${plural(leaderships, "leadership")}, run: ${command}`,
    );
  }
  const problem = steps.find(({ obstacle }) => obstacle !== null)?.obstacle;
  if (problem !== undefined && problem !== null) {
    throw new Aborted(`the restart could not start now: ${problem}`);
  }
}
