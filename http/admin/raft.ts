import { type ErrorCode, parseDecimal } from "../../protocol/mod.ts";
import { type Reply, respondError } from "../reply.ts";
import { type OrderingNode, runOrder } from "./orders.ts";
import {
  type AdminRequest,
  type AdminRoute,
  nodeIn,
  parseNodeId,
  type Segments,
  withParameters,
} from "./route.ts";

const VOTERS = "voters=";

/** Admin routes for single Raft groups. */
export const RAFT_ROUTES: readonly AdminRoute[] = [
  withParameters({
    path: "/__ursula/raft/{group}/snapshot",
    parameters: groupIn,
    methods: {
      POST: {
        purpose: "Take a Raft snapshot",
        handle: (target, { group }) => runOrder(target, group, { order: "snapshot" }),
      },
    },
  }),
  withParameters({
    path: "/__ursula/raft/{group}/purge",
    parameters: groupIn,
    methods: {
      POST: {
        purpose: "Remove log entries that the Raft snapshot covers",
        handle: (target, { group }) => runOrder(target, group, { order: "purge" }),
      },
    },
  }),
  withParameters({
    path: "/__ursula/raft/{group}/leader/transfer/{node}",
    parameters: groupAndNodeIn,
    onNode: "/raft/{group}/leader/transfer/{node}",
    methods: {
      POST: {
        purpose: "Make another node the leader",
        handle: (target, { group, node }) => runOrder(target, group, { order: "transfer", node }),
      },
    },
  }),
  withParameters({
    path: "/__ursula/raft/{group}/learners/{node}",
    parameters: groupAndNodeIn,
    methods: {
      POST: {
        purpose: "Add a replica that doesn't vote",
        handle: (target, { group, node }) => runOrder(target, group, { order: "learner", node }),
      },
    },
  }),
  withParameters({
    path: "/__ursula/raft/{group}/replace/{node}",
    parameters: groupAndNodeIn,
    methods: {
      POST: {
        purpose: "Give a node that has lost its data the place that it had",
        handle: (target, { group, node }) => runOrder(target, group, { order: "replace", node }),
      },
    },
  }),
  withParameters({
    path: "/__ursula/raft/{group}/membership",
    parameters: groupIn,
    query: "?voters=1,2,3",
    auditsQuery: true,
    methods: {
      POST: {
        purpose: "Set the nodes that vote",
        handle: setVoters,
      },
    },
  }),
];

interface InGroup {
  readonly group: number;
}

function groupIn({ group: text = "" }: Segments, groupCount: number): InGroup | ErrorCode {
  const group = parseDecimal(text);
  return group === undefined || group >= groupCount ? "invalid_group" : { group };
}

function groupAndNodeIn(
  segments: Segments,
  groupCount: number,
): InGroup & { readonly node: number } | ErrorCode {
  const group = groupIn(segments, groupCount);
  if (typeof group === "string") return group;
  const node = nodeIn(segments);
  return typeof node === "string" ? node : { ...group, ...node };
}

async function setVoters(
  target: OrderingNode,
  { group, search }: AdminRequest & InGroup,
): Promise<Reply> {
  const voters = parseVoters(search);
  if (voters === undefined) return respondError("invalid_voters");
  return await runOrder(target, group, { order: "membership", voters });
}

/** Parses `voters=1,2,3` in a query. Returns undefined if it isn't valid. */
function parseVoters(search: string): number[] | undefined {
  const parts = search.replace(/^\?/, "").split("&").filter((part) => part.startsWith(VOTERS));
  const [part] = parts;
  if (part === undefined || parts.length > 1) return undefined;
  const voters: number[] = [];
  for (const text of part.slice(VOTERS.length).replaceAll(/%2c/gi, ",").split(",")) {
    const node = parseNodeId(text.replace(/^(?:\+|%20)+/, ""));
    if (node === undefined || voters.includes(node)) return undefined;
    voters.push(node);
  }
  return voters;
}
