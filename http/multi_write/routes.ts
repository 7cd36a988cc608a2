import { type Routes, WRITE_CHECKED_BY_ROUTE } from "../action.ts";
import type { SharedContext } from "../context.ts";
import { OPERATION } from "../exchange.ts";
import { multiWrite } from "./write.ts";

/** The route for writes to many streams. Each of its items passes the guards of its own row. */
export const MULTI_WRITE_ROUTES: Routes<SharedContext> = {
  "/__ursula/writes": {
    POST: {
      purpose: "[Write to many streams](#write-to-many-streams) with one request",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      limits: "items",
      operation: OPERATION.multi_write,
      handle: multiWrite,
    },
  },
};
