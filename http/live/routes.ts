import { READ_CHECKED_BY_ROUTE, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import type { MultiplexContext } from "./multiplex/context.ts";
import { readLive } from "./multiplex/mod.ts";

/** Routes that follow many streams. A live read of one stream is a `GET` of that stream. */
export const LIVE_ROUTES: Routes<MultiplexContext> = {
  "/__ursula/live": {
    GET: {
      purpose: "[Read many streams](#many-streams-at-once) with one live response",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "long",
      operation: OPERATION.sse,
      handle: readLive,
    },
    POST: {
      purpose: "[Read many streams](#many-streams-at-once) that are listed in the body",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "long",
      operation: OPERATION.sse,
      handle: readLive,
    },
  },
};
