import { Argument } from "commander";
import { type ColdFlushed, formatSize } from "../../protocol/mod.ts";
import type { Cluster } from "../cluster.ts";
import type { Context } from "../context.ts";
import { UsageError } from "../errors.ts";
import { long, UNFINISHED } from "../long_command.ts";
import { plural } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { parseStreamName } from "../streams.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";

/** Options of {@linkcode flushCold}. */
export interface FlushColdOptions {
  readonly all?: boolean;
  readonly dryRun?: boolean;
}

export const FLUSH_COLD_VERB: Verb = {
  synopsis: "flush-cold [streams...]",
  description: "move stream data from memory to cold storage now",
  options: [flag("--all", "all streams in all buckets"), DRY_RUN],
  run: long(flushCold, UNFINISHED),
};

/** Moves stream data from memory to cold storage. */
async function flushCold(
  context: Context,
  names: readonly string[],
  { all, dryRun }: FlushColdOptions,
): Promise<void> {
  if ((names.length > 0) === (all === true)) {
    throw new UsageError("choose the streams: names such as /demo/hello, or --all");
  }
  const { screen } = context;
  const cluster = await context.cluster();
  let streams = 0;
  let bytes = 0;
  const flush = async (bucket: string, stream: string) => {
    if (dryRun !== true) bytes += (await flushOne(cluster, bucket, stream)).flushed_bytes;
    streams++;
    screen.progress(`${plural(streams, "stream")}, ${formatSize(bytes)}`);
  };
  for (const name of names.map(parseStreamName)) await flush(name.bucket, name.stream);
  if (all === true) {
    const ursula = await context.streams();
    for await (const bucket of ursula.buckets()) {
      for await (const { name } of ursula.bucket(bucket).streams()) {
        await flush(bucket, name.slice(bucket.length + 1));
      }
    }
  }
  await screen.result({ streams, flushed_bytes: bytes, dry_run: dryRun });
  const would = dryRun === true ? "would be flushed" : `flushed, ${formatSize(bytes)}`;
  await screen.line(`${plural(streams, "stream")} ${would}`);
}

/**
 * Moves one stream's data to cold storage. If a node responds with `not_leader`, retries on the
 * leader that it names.
 */
function flushOne(cluster: Cluster, bucket: string, stream: string): Promise<ColdFlushed> {
  let hint: number | undefined;
  return askInTurn(
    cluster.nodes,
    (node) => (hint === undefined ? node : cluster.node(hint)).flushCold(bucket, stream),
    ({ refusal, isTransient }) => {
      hint = refusal.leaderId;
      return isTransient;
    },
  );
}

export const STORE_VERB: Verb = {
  synopsis: "store",
  description: "forget a clone of the cluster that uses the same cold storage",
  options: [
    new Argument("<action>", "forget: stop keeping objects for the clone"),
    new Argument("<life>", "the clone's id, from the warning in ursulactl status"),
    DRY_RUN,
  ],
  run: store,
};

/**
 * Runs `store forget LIFE`, which forgets a clone of the cluster. Objects that only the clone
 * needed can then be deleted.
 */
async function store(
  context: Context,
  action: string,
  life: string,
  { dryRun }: { readonly dryRun?: boolean },
): Promise<void> {
  if (action !== "forget") throw new UsageError(`store can't ${action}; use: store forget LIFE`);
  const { nodes } = await context.cluster();
  if (dryRun !== true) await askInTurn(nodes, (node) => node.forgetLife(life));
  await context.screen.result({ life, dry_run: dryRun });
  await context.screen.line(`life ${life} ${dryRun === true ? "would be" : "is"} forgotten`);
}
