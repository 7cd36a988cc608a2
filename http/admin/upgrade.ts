import { finishUpgrade, type UpgradingNode } from "../../node/upgrade.ts";
import { UPGRADE_FINISHED } from "../../protocol/admin/schemas/nodes.ts";
import type { UpgradeFinished } from "../../protocol/mod.ts";
import { json } from "../openapi/description.ts";
import { type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import type { AdminRoute } from "./route.ts";

/** Admin routes for upgrades to a new release. */
export const UPGRADE_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/upgrade",
    methods: {
      POST: {
        id: "finishUpgrade",
        purpose: "Use the newest formats, which older releases can't read",
        handle: upgrade,
        details: "After this, you can't roll back to the previous release.",
        responses: {
          200: json("All groups use the newest formats.", UPGRADE_FINISHED),
        },
        errors: ["node_absent", "node_outdated", "node_unreachable"],
      },
    },
  },
];

async function upgrade(
  { node }: { readonly node: UpgradingNode },
): Promise<Reply> {
  const finished = await finishUpgrade(node);
  if ("unavailable" in finished) return respondFailure(finished);
  if ("refused" in finished) {
    return respondError(finished.refused, {}, { message: finished.message });
  }
  return respondJson(200, finished satisfies UpgradeFinished);
}
