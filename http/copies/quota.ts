import { parseDecimal, type Query, type Route } from "../../protocol/mod.ts";
import { TimeSlices } from "../../shard/mod.ts";
import { folderOf } from "../../stream/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondFailure } from "../reply.ts";
import { bodyBytesMaxOf } from "../settings.ts";
import type { CopiesContext } from "./context.ts";
import { mayManage } from "./permissions.ts";

type Handler = (
  context: CopiesContext,
  exchange: Exchange,
  route: Route,
  query: Query,
) => Promise<Reply>;

/**
 * The bytes of in-flight requests, by shard and folder. They are added to a folder's measured
 * usage, which may not include them yet.
 */
const inFlightBytes = new WeakMap<CopiesContext["listings"], Map<string, number>>();

/**
 * Wraps a handler to enforce the folder quota. Leaders exempt copies from it, but the exemption is
 * only meant for tokens that may change the quota.
 */
export function withinQuota(handle: Handler): Handler {
  return async (context, exchange, route, query) => {
    const { bodies, clock, listings } = context, { credentials, request } = exchange;
    const folder = folderOf(route.key);
    if (folder === undefined || mayManage(credentials, `${route.bucket}/`)) {
      return await handle(context, exchange, route, query);
    }
    const open = inFlightBytes.get(listings) ?? new Map<string, number>();
    inFlightBytes.set(listings, open);
    let own = 0;
    const count = (bytes: number): number => {
      const all = (open.get(folder) ?? 0) + bytes;
      own += bytes;
      if (all === 0) open.delete(folder);
      else open.set(folder, all);
      return all;
    };
    const reserve = async (bytes: number): Promise<"no_leader" | "bucket_full" | undefined> => {
      const all = count(bytes), found = await listings.usageOf(folder, new TimeSlices(clock));
      if ("unavailable" in found) return "no_leader";
      return found.bytes + all > (found.quota ?? Infinity) ? "bucket_full" : undefined;
    };
    try {
      const length = parseDecimal(request.headers.get("content-length") ?? "");
      if (length === undefined) bodies.count(request, { onBytes: () => {}, onEnd: reserve });
      const code = await reserve(
        Math.min(length || route.key.length, bodyBytesMaxOf(context.settings)),
      );
      if (code === undefined) return await handle(context, exchange, route, query);
      return respondFailure(code === "no_leader" ? { unavailable: code } : { refused: code });
    } finally {
      count(-own);
    }
  };
}
