import { type LetterAccess, listLetters } from "../../node/subscriptions/letter_pages.ts";
import { listSubscriptions, resumeWebhooks } from "../../node/subscriptions/overview.ts";
import { changeLetter, type LetterRefusal, retryEvents } from "../../node/subscriptions/retry.ts";
import {
  DEAD_LETTER_LIST,
  EVENT_ID,
  EVENTS_RETRIED,
  SUBSCRIPTION_LIST,
  WEBHOOK_KEY_ROTATED,
  WEBHOOKS_RESUMED,
} from "../../protocol/admin/schemas/subscriptions.ts";
import type {
  DeadLetterList,
  EventsRetried,
  SubscriptionList,
  WebhookKeyRotated,
  WebhooksResumed,
} from "../../protocol/mod.ts";
import { text } from "../../protocol/schema.ts";
import { inQuery, json, required } from "../openapi/description.ts";
import { type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import { LETTER_MESSAGES, parseFrom, RETRIES_ALL } from "../subscriptions/letters.ts";
import { REPLAY, RETRY_FROM } from "../subscriptions/schemas.ts";
import type { AdminRequest, AdminRoute, InContext, OnNode } from "./route.ts";

const OF_LETTERS = [
  required(inQuery("id", text("The name of the subscription.", { examples: ["bot"] }))),
  inQuery("bucket", text("Its bucket, if it has one.")),
  inQuery("from", RETRY_FROM),
];
const LETTER_ERRORS = [
  "invalid_subscription",
  "subscription_not_found",
  "invalid_offset",
  "stream_not_found",
  "offset_not_boundary",
  "offset_beyond_tail",
] as const;

/** Admin routes for subscriptions, and for the key that signs webhooks. */
export const SUBSCRIPTION_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/subscriptions",
    methods: {
      GET: {
        id: "listSubscriptions",
        purpose: "List subscriptions, and what their workers do",
        handle: list,
        responses: {
          200: json("All subscriptions.", SUBSCRIPTION_LIST),
        },
      },
    },
  },
  {
    path: "/__ursula/subscriptions/resume",
    methods: {
      POST: {
        id: "resumeWebhooks",
        purpose: "[Resume webhooks](subscriptions.md#after-a-recovery)",
        handle: resume,
        responses: {
          200: json("Webhooks are sent again.", WEBHOOKS_RESUMED),
        },
      },
    },
  },
  {
    path: "/__ursula/subscriptions/retry",
    query: "?id=bot",
    auditsQuery: true,
    methods: {
      POST: {
        id: "retryEvents",
        purpose: "[Retry dead letters](subscriptions.md#dead-letter-queue)",
        handle: retryAll,
        parameters: [...OF_LETTERS, inQuery("replay", REPLAY)],
        responses: { 200: json("Workers get the events again.", EVENTS_RETRIED) },
        errors: [...LETTER_ERRORS, "offset_trimmed"],
      },
    },
  },
  {
    path: "/__ursula/subscriptions/retry-one",
    query: "?id=bot&event=ID",
    auditsQuery: true,
    methods: {
      POST: {
        id: "retryDeadLetter",
        purpose: "Retry one dead letter",
        handle: forLetter("retry"),
        parameters: [...OF_LETTERS, required(inQuery("event", EVENT_ID))],
        responses: {
          200: json(
            "Workers get the event again if its open letter is in this page.",
            EVENTS_RETRIED,
          ),
        },
        errors: LETTER_ERRORS,
      },
    },
  },
  {
    path: "/__ursula/subscriptions/failed",
    query: "?id=bot",
    methods: {
      GET: {
        id: "listDeadLetters",
        purpose: "List dead letters and their status",
        handle: forLetters(listLetters),
        parameters: OF_LETTERS,
        responses: { 200: json("A page of dead letters, oldest first.", DEAD_LETTER_LIST) },
        errors: LETTER_ERRORS,
      },
    },
  },
  {
    path: "/__ursula/subscriptions/discard",
    query: "?id=bot&event=ID",
    auditsQuery: true,
    methods: {
      POST: {
        id: "discardDeadLetter",
        purpose: "Discard a dead letter",
        handle: forLetter("discard"),
        parameters: [...OF_LETTERS, required(inQuery("event", EVENT_ID))],
        responses: {
          200: json("The dead letter is resolved if it is in this page.", EVENTS_RETRIED),
        },
        errors: [...LETTER_ERRORS, "subscription_claimed"],
      },
    },
  },
  {
    path: "/__ursula/webhook-key",
    methods: {
      POST: {
        id: "rotateWebhookKey",
        purpose: "[Rotate the webhook signing key](subscriptions.md#verify-signatures)",
        handle: rotateKey,
        responses: {
          200: json("Webhooks get the new key.", WEBHOOK_KEY_ROTATED),
        },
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
  return respondJson(200, resumed satisfies WebhooksResumed);
}

type PageHandler = (
  context: LetterAccess,
  id: string,
  from: number | "start",
  query: URLSearchParams,
) => Promise<DeadLetterList | EventsRetried | LetterRefusal>;
type WithLetters = OnNode<"access"> & InContext<"clock" | "streams" | "subscriptions">;

/**
 * Creates the handler for a route that operates on one page of a subscription's dead
 * letters. The query selects the subscription and the page's first offset.
 */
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

/** Creates the handler for a route that changes the dead letter that the query names. */
function forLetter(action: "retry" | "discard"): ReturnType<typeof forLetters> {
  return forLetters((context, id, from, query) =>
    changeLetter(context, id, from, query.get("event") ?? "", action)
  );
}

async function retryAll(admin: WithLetters, request: AdminRequest): Promise<Reply> {
  const query = new URLSearchParams(request.search), isReplay = query.get("replay") === "true";
  if (query.has("event")) return respondError("invalid_subscription", {}, { message: RETRIES_ALL });
  return await forLetters((context, id, from) => retryEvents(context, id, from, isReplay))(
    admin,
    request,
  );
}

async function rotateKey({ context: { keys } }: InContext<"keys">): Promise<Reply> {
  const ring = await keys.rotate();
  if ("unavailable" in ring) return respondFailure(ring);
  return respondJson(200, { kid: ring.kid } satisfies WebhookKeyRotated);
}
