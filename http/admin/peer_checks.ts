import { respondJson } from "../reply.ts";
import type { AdminRoute, OnNode } from "./route.ts";

/** Admin routes that `ursulactl change` asks before it names the next round of restarts. */
export const PEER_CHECK_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/checks/secret",
    methods: {
      GET: {
        purpose: "Compare this node's cluster secrets with those of each other node",
        handle: async ({ node }: OnNode<"peerChecks">) =>
          respondJson(200, await node.peerChecks.secret()),
      },
    },
  },
  {
    path: "/__ursula/checks/tls",
    methods: {
      GET: {
        purpose: "Try a new connection with TLS to each other node",
        handle: async ({ node }: OnNode<"peerChecks">) =>
          respondJson(200, await node.peerChecks.tls()),
      },
    },
  },
];
