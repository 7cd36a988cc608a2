import { EVERYBODY, type Routes } from "../action.ts";
import type { SharedContext } from "../context.ts";
import { OPERATION } from "../exchange.ts";
import { respondError } from "../reply.ts";
import { consoleFile } from "./files.ts";

/** The route of the console's files. */
export const CONSOLE_ROUTES: Routes<Pick<SharedContext, "settings">> = {
  "/__ursula/console/{name}": {
    GET: {
      purpose: "[Get a file of the console](#web-pages)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.other,
      handle: ({ settings }, { request }, { offset: name }) =>
        settings.console ? consoleFile(name, request) : respondError("not_found"),
    },
  },
};
