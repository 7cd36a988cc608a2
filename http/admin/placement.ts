import { isUnavailable } from "../../node/routing/cluster.ts";
import { describePlacement, setLeaving, setReplicas } from "../../node/placement/operate.ts";
import { ERRORS, parseDecimal } from "../../protocol/mod.ts";
import { type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import type { AdminNode, AdminRequest } from "./handlers.ts";
import type { AdminRoute } from "./routes.ts";

/** The routes that are about nodes and their groups. */
export type PlacementRoute = Extract<AdminRoute, { readonly kind: "placement" | "node" }>;

const REPLICAS = /^\?replicas=([1-9])$/;

/** Handles a request about nodes and their groups. */
export async function handlePlacement(
  node: AdminNode,
  route: PlacementRoute,
  { method, search }: AdminRequest,
): Promise<Reply> {
  const { access, placements } = node;
  const isChange = method === "POST" || method === "DELETE";
  const isAlone = placements?.table === undefined && node.peers.length === 0;
  if (placements === undefined || (isAlone && isChange)) return respondError("no_cluster");
  if (isChange) {
    let changed;
    if (route.kind === "node") {
      changed = await setLeaving(placements, route.node, method === "DELETE");
    } else {
      const replicas = parseDecimal(REPLICAS.exec(search)?.[1] ?? "");
      if (replicas === undefined) return respondError("invalid_replicas");
      const table = await placements.read();
      if (isUnavailable(table)) return respondFailure(table);
      const first = table ?? await node.firstPlacement(replicas);
      if (isUnavailable(first)) return respondFailure(first);
      if (first !== undefined && "unlisted" in first) {
        const message = `${ERRORS.invalid_node.message} (node ${first.unlisted.join(", ")})`;
        return respondError("invalid_node", {}, { message });
      }
      changed = await setReplicas(placements, replicas, first);
    }
    if (changed !== undefined) {
      return "refused" in changed ? respondError(changed.refused) : respondFailure(changed);
    }
  }
  const report = await describePlacement(access, placements);
  return "unavailable" in report ? respondFailure(report) : respondJson(200, report);
}
