import { describeRefusals, formatSize, mergeBusy } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { numberList, table } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { flag, type Verb } from "../verb.ts";

const HEAD = ["STREAM", "APPENDS/S", "LIVE READERS", "BYTES/S"];
const CALLERS_HEAD = ["CALLER", "CONNECTIONS", "REQUESTS/S", "BYTES/S", "REJECTED"];
/** The interval between the two samples of bucket sizes that give the growth rate. */
const GROWTH_MS = 2_000;

export const BUSY_VERB: Verb = {
  synopsis: "busy",
  description: "show the busiest streams or callers",
  options: [
    flag("--senders", "show callers (users, tokens and addresses) and their rejected requests"),
    flag("--buckets", "show the largest buckets, and how fast they grow"),
  ],
  run: busy,
};

/** Shows the busiest streams or callers, or the largest buckets. */
async function busy(
  context: Context,
  options: { readonly senders?: boolean; readonly buckets?: boolean },
): Promise<void> {
  if (options.buckets) return await showBuckets(context);
  const { screen } = context;
  const { nodes } = await context.cluster();
  const list = await askInTurn(nodes, (node) => node.nodes());
  const silent: number[] = [];
  const found = await Promise.all(list.nodes.map(async ({ node_id }) => {
    try {
      return await askInTurn(nodes, (node) => node.busyStreams(node_id), () => false);
    } catch {
      silent.push(node_id);
      return { streams: [], senders: [] };
    }
  }));
  const { streams, senders: callers } = mergeBusy(found);
  await screen.result({ streams, senders: callers, silent_nodes: silent });
  const lines = options.senders
    ? table(
      CALLERS_HEAD,
      callers.map((one) => [
        one.sender,
        String(one.connections),
        String(one.requests_per_second),
        String(Math.round(one.bytes_per_second)),
        describeRefusals(one) || "-",
      ]),
    )
    : table(
      HEAD,
      streams.map(({ stream, appends_per_second, live_readers, bytes_per_second }) => [
        stream,
        String(appends_per_second),
        String(live_readers),
        String(Math.round(bytes_per_second)),
      ]),
    );
  for (const line of lines) await screen.line(line);
  if (silent.length > 0) await screen.note(`no response from node ${numberList(silent)}`);
}

/** Shows each bucket's size and growth, summed over the metrics of all nodes. */
async function showBuckets(context: Context): Promise<void> {
  const cluster = await context.cluster();
  const measure = async () => {
    const sizes = new Map<string, number>();
    for (const { metrics } of (await cluster.ledView()).nodes) {
      for (const [bucket, bytes] of Object.entries(metrics?.buckets ?? {})) {
        sizes.set(bucket, (sizes.get(bucket) ?? 0) + bytes);
      }
    }
    return { sizes, atMs: performance.now() };
  };
  const before = await measure();
  await new Promise((resolve) => setTimeout(resolve, GROWTH_MS));
  const { sizes, atMs } = await measure();
  const buckets = Array.from(sizes, ([bucket, bytes]) => {
    const more = bytes - (before.sizes.get(bucket) ?? 0);
    return { bucket, bytes, bytes_per_second: Math.round(more * 1000 / (atMs - before.atMs)) };
  }).sort((one, other) => other.bytes - one.bytes);
  await context.screen.result({ buckets });
  const rows = buckets.map((one) => [one.bucket, formatSize(one.bytes), `${one.bytes_per_second}`]);
  for (const line of table(["BUCKET", "SIZE", "BYTES/S"], rows)) await context.screen.line(line);
}
