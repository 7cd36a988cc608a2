/**
 * Creates a table of what each kind of token can do, with a row for each request of both APIs. The
 * results come from a node with simulated time.
 *
 * Run this as a program (`deno task access`) to print the table. `auth_matrix.txt` has the expected
 * one.
 *
 * @module
 */

import { createAdminHandler } from "../../http/admin/plane.ts";
import { ADMIN_ROUTES } from "../../http/admin/routes.ts";
import { PERMISSIONS } from "../../http/auth/stream_permissions.ts";
import { responseOf } from "../../http/transport/response.ts";
import { table } from "../../ctl/output.ts";
import { bearer, type GivenToken } from "../fixtures/tokens.ts";
import { GuardedNode, type Sent, UPSTREAMS } from "./guarded_node.ts";
import { pathOf, prepared, routeRequests } from "./route_requests.ts";

const STREAMS = { scopes: ["read", "write"], buckets: ["orders"] };
const TOKENS: Readonly<Record<string, GivenToken>> = {
  expired: {
    scopes: ["read", "write", "admin"],
    buckets: ["*"],
    expires_at: "1970-01-01T00:00:00Z",
  },
  scope_read: { ...STREAMS, scopes: ["read"] },
  scope_write: { ...STREAMS, scopes: ["write"] },
  scope_admin: { scopes: ["admin"], buckets: [] },
  other_bucket: { ...STREAMS, buckets: ["other"] },
  ...Object.fromEntries(
    PERMISSIONS.map((permission) => [permission, { streams: { "orders/**": [permission] } }]),
  ),
  all_permissions: { streams: { "orders/**": PERMISSIONS } },
  other_stream: { streams: { "orders/2/**": PERMISSIONS } },
  upstreams: { scopes: ["write"], buckets: [], upstreams: UPSTREAMS },
};
const NAMES = ["none", ...Object.keys(TOKENS)];
/** A signed URL, which anyone can read with. */
const URL_COLUMN = "url";
/** Users of an issuer with `streams`, and their claims. The requests are for the stream `1`. */
const USERS = {
  own_folder: { sub: "1" },
  other_folder: { sub: "2" },
  reads_others: { sub: "1", shared: "orders" },
};

/** Returns the table as text. */
export async function authMatrix(): Promise<string> {
  await using node = await GuardedNode.start();
  node.allow(TOKENS, {
    ...STREAMS,
    streams: { "{in}/{sub}/**": PERMISSIONS, "{all}/**": PERMISSIONS, "{shared}/**": ["read"] },
  });
  const { runtime, plane: { context, handleAdmin } } = node.given;
  const admin = createAdminHandler({
    serving: () => ({ nodeId: 1, node: runtime, context, streams: handleAdmin }),
    console: true,
    hostNames: ["node"],
    gate: context.gate,
    // The request was allowed, but this node can't execute it.
    onError: () => {},
  });
  const rows: string[][] = [];
  for (const request of routeRequests()) {
    let sent: Sent | undefined;
    const cells = await cellsOf(node, async (headers, token) => {
      sent ??= await prepared(node, request, {});
      const path = sent.path + (sent.path.includes("?") ? token.replace("?", "&") : token);
      const response = await node.begin({
        ...sent,
        path,
        headers: { ...headers, ...sent.headers },
      });
      // It may have changed something.
      if (response.status < 400) sent = undefined;
      if (response.status !== 200 || request.statusIn === undefined) return response;
      return new Response(null, { status: request.statusIn(await response.text()) });
    });
    rows.push([request.name, ...cells]);
  }
  for (const { path, query = "", methods } of ADMIN_ROUTES) {
    for (const method of Object.keys(methods)) {
      const url = `http://node${pathOf(path)}${query}`;
      const cells = await cellsOf(node, async (headers, signed) => {
        const request = new Request(query === "" ? url + signed : url, { method, headers });
        return responseOf(await admin(request));
      });
      rows.push([`admin: ${method} ${path}`, ...cells]);
    }
  }
  return table(["REQUEST", ...NAMES, URL_COLUMN, ...Object.keys(USERS)], rows).map((line) =>
    `${line}\n`
  ).join("");
}

async function cellsOf(
  node: GuardedNode,
  ask: (headers: Record<string, string>, query: string) => Promise<Response>,
): Promise<string[]> {
  const cells: string[] = [];
  const fill = async (asked: Promise<Response>) => {
    const { status, body } = await node.given.clock.until(asked);
    await body?.cancel();
    cells.push(status === 401 ? "401" : status === 403 ? "-" : "yes");
  };
  for (const name of NAMES) await fill(ask(name === "none" ? {} : bearer(name), ""));
  const token = await node.sign(
    { all: "orders", ursula_streams: { "orders/**": PERMISSIONS } },
    "ursula-url+jwt",
  );
  await fill(ask({}, `?token=${token}`));
  for (const claims of Object.values(USERS)) {
    await fill(
      ask({ authorization: `Bearer ${await node.sign({ in: "orders", ...claims })}` }, ""),
    );
  }
  return cells;
}

if (import.meta.main) console.log((await authMatrix()).trimEnd());
