import { type Reply, respondJson } from "../reply.ts";
import type { AdminRoute, InContext } from "./route.ts";

/** Admin routes for access tokens. */
export const TOKEN_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/tokens",
    onNode: "/tokens",
    methods: { GET: { purpose: "List tokens, and when this node last got them", handle: list } },
  },
];

async function list({ context }: InContext<"tokenDays">): Promise<Reply> {
  return respondJson(200, await context.tokenDays?.list() ?? { tokens: [] });
}
