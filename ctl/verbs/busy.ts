import { describeRefusals, mergeBusy } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { listed, table } from "../output.ts";
import { askInTurn } from "../turns.ts";

const HEAD = ["STREAM", "APPENDS/S", "LIVE READERS", "BYTES/S"];
const SENDERS_HEAD = ["SENDER", "CONNECTIONS", "REQUESTS/S", "BYTES/S", "REFUSED"];

/** Shows the streams, or the senders, that keep the cluster busiest. */
export async function busy(
  context: Context,
  options: { readonly senders?: boolean },
): Promise<void> {
  const { screen } = context;
  const { nodes } = await context.cluster();
  const list = await askInTurn(nodes, (node) => node.nodes());
  const silent: number[] = [];
  const found = await Promise.all(list.nodes.map(async ({ node_id }) => {
    try {
      return await askInTurn(nodes, (node) => node.busyStreams(node_id), () => false);
    } catch {
      silent.push(node_id);
      return { streams: [] };
    }
  }));
  const { streams, senders } = mergeBusy(found);
  await screen.result({ streams, senders, silent_nodes: silent });
  const lines = options.senders
    ? table(
      SENDERS_HEAD,
      senders.map((one) => [
        one.sender,
        String(one.connections),
        String(one.requests_per_second),
        String(Math.round(one.bytes_per_second)),
        describeRefusals(one) || "-",
      ]),
    )
    : table(
      HEAD,
      streams.map(({ stream, appends_per_second, live_readers, bytes_per_second = 0 }) => [
        stream,
        String(appends_per_second),
        String(live_readers),
        String(Math.round(bytes_per_second)),
      ]),
    );
  for (const line of lines) await screen.line(line);
  if (silent.length > 0) await screen.note(`no answer from node ${listed(silent)}`);
}
