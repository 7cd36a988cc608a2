import { TOKEN_LIST } from "../../protocol/admin/schemas/monitoring.ts";
import { json } from "../openapi/description.ts";
import { type Reply, respondJson } from "../reply.ts";
import type { AdminRoute, InContext } from "./route.ts";

/** Admin routes for access tokens. */
export const TOKEN_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/tokens",
    onNode: "/tokens",
    methods: {
      GET: {
        id: "listTokens",
        purpose: "List tokens and their last use on this node",
        handle: list,
        responses: { 200: json("The tokens and issuers.", TOKEN_LIST) },
      },
    },
  },
];

async function list({ context }: InContext<"tokenDays">): Promise<Reply> {
  return respondJson(200, await context.tokenDays?.list() ?? { tokens: [] });
}
