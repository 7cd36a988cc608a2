import { listFolds } from "../../node/folds/overview.ts";
import { FOLD_LIST } from "../../protocol/admin/schemas/folds.ts";
import { json } from "../openapi/description.ts";
import { type Reply, respondFailure, respondJson } from "../reply.ts";
import type { AdminRoute, OnNode } from "./route.ts";

/** Admin routes for folds. */
export const FOLD_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/folds",
    methods: {
      GET: {
        id: "listFolds",
        purpose: "List folds and their progress",
        handle: list,
        responses: {
          200: json("The folds. Those that have failed or are behind come first.", FOLD_LIST),
        },
      },
    },
  },
];

async function list({ node }: OnNode<"access">): Promise<Reply> {
  const folds = await listFolds(node.access);
  return "unavailable" in folds ? respondFailure(folds) : respondJson(200, folds);
}
