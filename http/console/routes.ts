import { text } from "../../protocol/schema.ts";
import { EVERYBODY, type Routes } from "../action.ts";
import type { SharedContext } from "../context.ts";
import { OPERATION } from "../exchange.ts";
import { inPath } from "../openapi/description.ts";
import { ETAG, IF_NONE_MATCH } from "../openapi/terms.ts";
import { respondError } from "../reply.ts";
import { consoleFile } from "./files.ts";

/** The route of the console's files. */
export const CONSOLE_ROUTES: Routes<Pick<SharedContext, "settings">> = {
  "/__ursula/console/{name}": {
    GET: {
      id: "getConsoleFile",
      purpose: "[Get a file of the console](#cors)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.other,
      handle: ({ settings }, { request }, { offset: name }) =>
        settings.console ? consoleFile(name, request) : respondError("not_found"),
      parameters: [
        inPath("name", text("The name of the file.", { minLength: 1, examples: ["index.html"] })),
        IF_NONE_MATCH,
      ],
      responses: {
        200: { meaning: "The file.", headers: [ETAG], content: { "text/*": text() } },
        304: { meaning: "Your cached response is still current.", headers: [ETAG] },
      },
    },
  },
};
