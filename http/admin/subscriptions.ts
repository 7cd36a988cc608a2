import { type LetterAccess, listLetters } from "../../node/subscriptions/letter_pages.ts";
import { listSubscriptions, resumeWebhooks } from "../../node/subscriptions/overview.ts";
import { discardEvent, type LetterRefusal, retryEvents } from "../../node/subscriptions/retry.ts";
import type {
  DeadLetterList,
  EventsRetried,
  SubscriptionList,
  WebhookKeyRotated,
  WebhooksResumed,
} from "../../protocol/mod.ts";
import { type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import { LETTER_MESSAGES, parseFrom } from "../subscriptions/letters.ts";
import type { AdminRequest, AdminRoute, InContext, OnNode } from "./route.ts";

/** Admin routes for subscriptions, and for the key that signs webhooks. */
export const SUBSCRIPTION_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/subscriptions",
    methods: { GET: { purpose: "List subscriptions, and what their workers do", handle: list } },
  },
  {
    path: "/__ursula/subscriptions/resume",
    methods: {
      POST: { purpose: "[Send webhooks again](subscriptions.md#after-a-recovery)", handle: resume },
    },
  },
  {
    path: "/__ursula/subscriptions/retry",
    query: "?id=bot",
    methods: {
      POST: {
        purpose: "[Retry events](subscriptions.md#dead-letters) that were given up",
        handle: forLetters((context, id, from, query) =>
          retryEvents(context, id, from, query.get("replay") === "true")
        ),
      },
    },
  },
  {
    path: "/__ursula/subscriptions/failed",
    query: "?id=bot",
    methods: {
      GET: { purpose: "List dead letters and their status", handle: forLetters(listLetters) },
    },
  },
  {
    path: "/__ursula/subscriptions/discard",
    query: "?id=bot&event=ID",
    methods: {
      POST: {
        purpose: "Discard a dead letter",
        handle: forLetters((context, id, from, query) =>
          discardEvent(context, id, from, query.get("event") ?? "")
        ),
      },
    },
  },
  {
    path: "/__ursula/webhook-key",
    methods: {
      POST: {
        purpose: "[Sign webhooks with a new key](subscriptions.md#verify-signatures)",
        handle: rotateKey,
      },
    },
  },
];

async function list({ node }: OnNode<"access" | "otherLife">): Promise<Reply> {
  const found = await listSubscriptions(node.access, node.otherLife);
  if ("unavailable" in found) return respondFailure(found);
  return respondJson(200, found satisfies SubscriptionList);
}

async function resume(
  { node, context }: OnNode<"access" | "otherLife"> & InContext<"clock">,
): Promise<Reply> {
  const resumed = await resumeWebhooks(node.access, context.clock, node.otherLife);
  if ("unavailable" in resumed) return respondFailure(resumed);
  if ("refused" in resumed) return respondError(resumed.refused);
  return respondJson(200, resumed satisfies WebhooksResumed);
}

type PageHandler = (
  context: LetterAccess,
  id: string,
  from: number | "start",
  query: URLSearchParams,
) => Promise<DeadLetterList | EventsRetried | LetterRefusal>;
type WithLetters = OnNode<"access"> & InContext<"clock" | "streams" | "subscriptions">;

/** Makes the handler of a route that is about one page of a dead-letter stream. */
function forLetters(
  handle: PageHandler,
): (admin: WithLetters, request: AdminRequest) => Promise<Reply> {
  return async ({ node: { access }, context: { clock, streams, subscriptions } }, { search }) => {
    const query = new URLSearchParams(search);
    const id = `${query.get("bucket") ?? ""}/${query.get("id") ?? ""}`;
    const from = parseFrom(query.get("from") ?? undefined);
    if (from === undefined) return respondError("invalid_offset");
    const result = await handle({ access, clock, streams, subscriptions }, id, from, query);
    if ("unavailable" in result) return respondFailure(result);
    if (!("refused" in result)) return respondJson(200, result);
    return respondError(result.refused, {}, { message: LETTER_MESSAGES[result.refused] });
  };
}

async function rotateKey({ context: { keys } }: InContext<"keys">): Promise<Reply> {
  const ring = await keys.rotate();
  if ("unavailable" in ring) return respondFailure(ring);
  if ("refused" in ring) return respondError(ring.refused);
  return respondJson(200, { kid: ring.kid } satisfies WebhookKeyRotated);
}
