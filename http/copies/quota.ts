import { parseDecimal, type Query, type Route } from "../../protocol/mod.ts";
import { TimeSlices } from "../../shard/mod.ts";
import { folderOf } from "../../stream/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondFailure } from "../reply.ts";
import type { CopiesContext } from "./context.ts";
import { mayManage } from "./rights.ts";

type Handler = (
  context: CopiesContext,
  exchange: Exchange,
  route: Route,
  query: Query,
) => Promise<Reply>;

/** Leaders let copies pass a folder's quota. That is only meant for tokens that could change it. */
export function withinQuota(handle: Handler): Handler {
  return async (context, exchange, route, query) => {
    const folder = folderOf(route.key), { credentials, request } = exchange;
    if (folder !== undefined && !mayManage(credentials, `${route.bucket}/`)) {
      const found = await context.listings.usageOf(folder, new TimeSlices(context.clock));
      if ("unavailable" in found) return respondFailure(found);
      const bytes = parseDecimal(request.headers.get("content-length") ?? "") || 1;
      if (found.bytes + bytes > (found.quota ?? Infinity)) {
        return respondFailure({ refused: "bucket_full" });
      }
    }
    return await handle(context, exchange, route, query);
  };
}
