/**
 * Signals: messages for everybody who follows a stream at this moment.
 *
 * Begin with `routes.ts`. `send.ts` takes a signal from a client, `node/signals/signals.ts` delivers it,
 * and `events.ts` writes it to the listeners.
 *
 * @module
 */

export { SIGNAL_ROUTES } from "./routes.ts";
