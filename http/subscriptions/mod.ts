/**
 * Requests about subscriptions, which wake workers when streams have new events.
 *
 * Begin with `routes.ts`. `manage.ts` creates, changes and deletes subscriptions, and `work.ts` handles
 * the claims and acknowledgements of workers. Webhooks are sent by `node/subscriptions/delivery.ts`.
 *
 * @module
 */

export { SUBSCRIPTION_ROUTES } from "./routes.ts";
