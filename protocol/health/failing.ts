import type { NodeMetrics } from "../admin/api.ts";

/** What a cluster does for clients, and what can fail because of their programs. */
export type Failing = "subscriptions" | "folds";

/** Says what fails although all of these nodes work. */
export function stateOfWork(nodes: readonly Pick<NodeMetrics, "subscriptions" | "folds">[]): {
  readonly sentence: string;
  readonly failing?: readonly Failing[];
} {
  const failing: Failing[] = [];
  const isFailing = nodes.some(({ subscriptions }) => {
    const { failing = {}, streams_failing = 0 } = subscriptions ?? {};
    return streams_failing > 0 || Object.values(failing).some((count) => count > 0);
  });
  if (isFailing) failing.push("subscriptions");
  if (nodes.some(({ folds }) => (folds?.failed ?? 0) > 0)) failing.push("folds");
  return failing.length === 0
    ? { sentence: "Everything works." }
    : { sentence: `Streams work, but ${failing.join(" and ")} fail.`, failing };
}
