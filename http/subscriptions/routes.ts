import {
  EVERYBODY,
  READ_CHECKED_BY_ROUTE,
  type Routes,
  WRITE_CHECKED_BY_ROUTE,
} from "../action.ts";
import { OPERATION } from "../exchange.ts";
import type { SubscriptionsContext } from "./context.ts";
import { discard, failed, retry } from "./letters.ts";
import { listSubscriptions } from "./list.ts";
import {
  changeSubscription,
  deleteSubscription,
  getSubscription,
  linkStreams,
  putSubscription,
  unlinkStream,
  webhookKeys,
} from "./manage.ts";
import { acknowledge, claim, release } from "./work.ts";

/** Routes of subscriptions, for those who manage them and for their workers. */
export const SUBSCRIPTION_ROUTES: Routes<SubscriptionsContext> = {
  "/__ds/subscriptions": {
    GET: {
      purpose: "[List subscriptions that the token covers](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: listSubscriptions,
    },
  },
  "/__ds/subscriptions/{id}": {
    PUT: {
      purpose: "[Create a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: putSubscription,
    },
    PATCH: {
      purpose: "[Change the settings of a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: changeSubscription,
    },
    GET: {
      purpose: "[Get a subscription and its streams](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: getSubscription,
    },
    DELETE: {
      purpose: "[Delete a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: deleteSubscription,
    },
  },
  "/__ds/subscriptions/{id}/streams": {
    POST: {
      purpose: "[Add streams to a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: linkStreams,
    },
  },
  "/__ds/subscriptions/{id}/streams/{path}": {
    DELETE: {
      purpose: "[Remove a stream from a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: unlinkStream,
    },
  },
  "/__ds/subscriptions/{id}/claim": {
    POST: {
      purpose: "[Claim streams with new events](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: claim,
    },
  },
  "/__ds/subscriptions/{id}/ack": {
    POST: {
      purpose: "[Acknowledge events, with the token of the claim](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      limits: "none",
      handle: acknowledge("claim"),
    },
  },
  "/__ds/subscriptions/{id}/release": {
    POST: {
      purpose: "[Give up a claim, with its token](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      limits: "none",
      handle: release,
    },
  },
  "/__ds/subscriptions/{id}/failed": {
    GET: {
      purpose: "[List dead letters and their status](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: failed,
    },
  },
  "/__ds/subscriptions/{id}/retry": {
    POST: {
      purpose: "[Retry events that were given up](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: retry,
    },
  },
  "/__ds/subscriptions/{id}/discard": {
    POST: {
      purpose: "[Discard a dead letter](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: discard,
    },
  },
  "/__ds/subscriptions/{id}/callback": {
    POST: {
      purpose: "[Acknowledge events, with the token of the webhook](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      limits: "none",
      handle: acknowledge("callback"),
    },
  },
  "/__ds/jwks.json": {
    GET: {
      purpose: "[Get the public keys of webhooks](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: webhookKeys,
    },
  },
};
