import { EVERYBODY, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { mayAsk, mayDelete, mayDescribe, mayFind, mayRead } from "./access.ts";
import { ask } from "./ask.ts";
import type { ProxyContext } from "./context.ts";
import { find, stop } from "./named.ts";
import { abort, describe, read, remove } from "./stored_response.ts";

/** The requests of the proxy, whose draft has its own tokens, signatures and errors. */
export const PROXY_ROUTES: Routes<ProxyContext> = {
  "/v1/proxy": {
    GET: {
      purpose: "[Find the response of a named attempt](#proxy)",
      access: mayFind,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.proxy,
      handle: find,
    },
    POST: {
      purpose: "[Send a request to another server](#proxy), and store the response",
      access: mayAsk,
      stores: "elsewhere",
      open: "long",
      operation: OPERATION.proxy,
      handle: ask,
    },
    PATCH: {
      purpose: "[Stop a named attempt](#proxy)",
      access: mayFind,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.proxy,
      handle: stop,
    },
  },
  "/v1/proxy/{id}": {
    GET: {
      purpose: "[Read a stored response](#proxy)",
      access: mayRead,
      stores: "nothing",
      open: "if live",
      operation: OPERATION.read,
      handle: read,
    },
    HEAD: {
      purpose: "[Get the metadata of a stored response](#proxy)",
      access: mayDescribe,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.head,
      handle: describe,
    },
    PATCH: {
      purpose: "[Stop a response that is still arriving](#proxy)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.proxy,
      handle: abort,
    },
    DELETE: {
      purpose: "[Stop and delete a stored response](#proxy)",
      access: mayDelete,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.delete,
      handle: remove,
    },
  },
};
