import type { Feature } from "../openapi/description.ts";
import { BYTES, about, text } from "../../protocol/schema.ts";

/** Describes multi-writes for OpenAPI. */
export const MULTI_WRITE_SCHEMAS: Feature = {
  title: "Multi-writes",
  routes: {
    "POST /__ursula/writes": {
      id: "writeMany",
      details: "Each item has its own rights, limits and result. Items have no order.",
      body: {
        content: {
          "application/octet-stream": about(
            BYTES,
            "A line with a JSON array of items, and then their bodies. An item has a `path`, and " +
              "can have a `method`, `headers`, and the `length` of its body.",
          ),
        },
      },
      responses: {
        200: {
          meaning: "The results, as they become known.",
          content: {
            "application/x-ndjson": text(
              "A line for each item, with its position as `item`, and its `status`, `headers` " +
                "and `body`.",
            ),
          },
        },
      },
      errors: ["bad_request", "payload_too_large"],
    },
  },
};
