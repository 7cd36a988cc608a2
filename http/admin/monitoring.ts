import { pause } from "../../io/mod.ts";
import { type BusyStreamList, mergeBusy, type NodeSamples } from "../../protocol/mod.ts";
import type { NodeFacts } from "../metrics/context.ts";
import { respondHealth } from "../metrics/health.ts";
import { metricsJson, metricsText } from "../metrics/mod.ts";
import { health, readiness } from "../metrics/readiness.ts";
import { type Reply, respondJson } from "../reply.ts";
import type { AdminAction, AdminRoute, InContext, OnNode } from "./route.ts";

const COUNTING_MS = 1_100;

/** Admin routes that say how a node and its cluster are. */
export const MONITORING_ROUTES: readonly AdminRoute[] = [
  { path: "/healthz", methods: asForClients({ handle: health, handleUnformed: health }) },
  {
    path: "/readyz",
    onNode: "/readiness",
    methods: asForClients({ handle: fromFacts(readiness) }),
  },
  { path: "/metrics", methods: asForClients({ handle: fromFacts(metricsText) }) },
  {
    path: "/__ursula/metrics",
    onNode: "/metrics",
    methods: asForClients({ handle: fromFacts(metricsJson) }),
  },
  {
    path: "/__ursula/health",
    methods: {
      GET: {
        purpose: "Get the health of the cluster, and what to do about it",
        handle: fromFacts((facts) => respondHealth(facts.health)),
        handleUnformed: (health) => respondHealth(health()),
      },
    },
  },
  {
    path: "/__ursula/samples",
    onNode: "/samples",
    methods: {
      GET: {
        purpose: "Get the load of the last 15 minutes, in steps of 5 seconds",
        handle: samples,
      },
    },
  },
  {
    path: "/__ursula/busy-streams",
    onNode: "/busy-streams",
    methods: {
      GET: {
        purpose: "List the streams and the senders that keep this node busiest",
        handle: busyStreams,
      },
    },
  },
];

/** `GET` and `HEAD` of a route that clients have, too. It is documented with their routes. */
function asForClients(handlers: Omit<AdminAction, "purpose">): AdminRoute["methods"] {
  const action = { purpose: "", ...handlers };
  return { GET: action, HEAD: action };
}

function fromFacts(
  render: (facts: NodeFacts) => Reply,
): (target: InContext<"facts">) => Promise<Reply> {
  return async ({ context }) => render(await context.facts());
}

function samples({ context: { samples } }: InContext<"samples">): Reply {
  if (samples === undefined) throw new Error("invariant: the first shard has samples");
  return respondJson(200, samples.report satisfies NodeSamples);
}

/** Requests are only counted while somebody asks, so the first response takes a second. */
async function busyStreams({ node, context }: OnNode<"busy"> & InContext<"clock">): Promise<Reply> {
  let found = await node.busy();
  if (found === undefined) {
    await pause(context.clock, COUNTING_MS);
    found = await node.busy() ?? mergeBusy([]);
  }
  return respondJson(200, found satisfies BusyStreamList);
}
