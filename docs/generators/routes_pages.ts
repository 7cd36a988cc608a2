import { ADMIN_API, CLIENT_API } from "../../http/openapi/apis.ts";
import { GENERATED } from "./generated_mark.ts";
import { reference } from "./reference.ts";

const CONVENTIONS = "Each parameter is only described for its first route. A response " +
  "with fields, or with a type in parentheses, is JSON. Each route lists its " +
  "[errors](errors.md), except the [general ones](errors.md#errors-of-any-request).";

/** The text of `docs/routes.md`, before formatting. */
export function routesPage(): string {
  return [
    "# Routes",
    "",
    GENERATED,
    "",
    "This page lists all routes for clients, with their parameters, bodies and responses. The " +
    "[HTTP API](http-api.md) shows how to use them, and the server describes them in " +
    "[OpenAPI](http-api.md#openapi).",
    "",
    "`HEAD` works wherever `GET` does. With an [auth file](security.md), a token needs the " +
    "route's scope. A token that names streams also needs its [permission](access.md). " +
    `${CONVENTIONS} Any route that takes \`Stream-Incarnation\` can also fail with 412 ` +
    "`incarnation_mismatch`, and any read with `If-None-Match` can return 304.",
    "",
    ...reference(CLIENT_API),
  ].join("\n");
}

/** The text of `docs/admin-api.md`, before formatting. */
export function adminApiPage(): string {
  return [
    "# Admin API",
    "",
    GENERATED,
    "",
    "These routes are for your own tools. [ursulactl](ursulactl.md) uses them for you, and checks " +
    "that the cluster stays available. They are on the admin port, together with the " +
    "[routes for clients](routes.md), and that port describes them in " +
    "[OpenAPI](http-api.md#openapi).",
    "",
    "```sh",
    "curl http://127.0.0.1:4438/__ursula/nodes",
    "```",
    "",
    "```json",
    '{ "node_id": 1, "nodes": [{ "node_id": 1, "reachable": true, "problem": null }] }',
    "```",
    "",
    "With an [auth file](security.md), a token needs the scope `admin` for all routes but health " +
    "checks and the description. A path with `{via}` is forwarded to the node with that id. " +
    CONVENTIONS,
    "",
    ...reference(ADMIN_API, { api: CLIENT_API, path: "routes.md" })
      .filter((line) => line !== "Scope: `admin`."),
  ].join("\n");
}
