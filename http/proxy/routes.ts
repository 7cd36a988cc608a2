import { EVERYBODY, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { ask } from "./ask.ts";
import type { ProxyContext } from "./context.ts";
import { abort, describe, read, remove } from "./stored_response.ts";

/** The requests of the proxy, which check tokens and signatures themselves. */
export const PROXY_ROUTES: Routes<ProxyContext> = {
  "/v1/proxy": {
    POST: {
      purpose: "[Send a request to another server](#proxy), and store the response",
      access: EVERYBODY,
      operation: OPERATION.proxy,
      limits: "own",
      handle: ask,
    },
  },
  "/v1/proxy/{id}": {
    GET: {
      purpose: "[Read the response](#proxy)",
      access: EVERYBODY,
      operation: OPERATION.read,
      handle: read,
    },
    HEAD: {
      purpose: "[Get its metadata](#proxy)",
      access: EVERYBODY,
      operation: OPERATION.head,
      handle: describe,
    },
    PATCH: {
      purpose: "[Stop it](#proxy)",
      access: EVERYBODY,
      operation: OPERATION.proxy,
      handle: abort,
    },
    DELETE: {
      purpose: "[Stop and delete it](#proxy)",
      access: EVERYBODY,
      operation: OPERATION.delete,
      handle: remove,
    },
  },
};
