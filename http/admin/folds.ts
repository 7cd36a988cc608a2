import { listFolds } from "../../node/folds/overview.ts";
import { type Reply, respondFailure, respondJson } from "../reply.ts";
import type { AdminRoute, OnNode } from "./route.ts";

/** Admin routes for folds. */
export const FOLD_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/folds",
    methods: { GET: { purpose: "List folds, and how far they are", handle: list } },
  },
];

async function list({ node }: OnNode<"access">): Promise<Reply> {
  const folds = await listFolds(node.access);
  return "unavailable" in folds ? respondFailure(folds) : respondJson(200, folds);
}
