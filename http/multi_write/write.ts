import { TimeSlices } from "../../shard/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, type RequestProblem, respondBodyError, respondError } from "../reply.ts";
import { Envelope, ItemRequest } from "./item.ts";
import { type Item, parseItems } from "./request.ts";
import { Results } from "./results.ts";

/** Maximum size of a multi-write. Large messages gain nothing from being batched. */
export const BODY_BYTES_MAX: number = 1024 * 1024;
/** After starting this many items, check whether it is time to yield to the event loop. */
const ITEMS_PER_LOOK = 32;

const MISPLACED: RequestProblem = {
  error: "invalid_header",
  message: "Stream-* and Producer-* headers belong to one stream: send them in its item",
};
const TOO_LARGE = `a multi-write can have up to ${BODY_BYTES_MAX} bytes: send fewer items in ` +
  "each, and long messages by themselves";

/** POST /__ursula/writes. */
export function multiWrite(context: SharedContext, exchange: Exchange): void {
  const { closed, producerId, streamSeq, incarnation, input } = exchange.fields;
  if ((closed ?? producerId ?? streamSeq ?? incarnation ?? input) !== undefined) {
    return refuse(context, exchange, respondError(MISPLACED.error, {}, MISPLACED));
  }
  context.bodies.readThen(exchange.request, BODY_BYTES_MAX, (bytes) => {
    if (bytes === "payload_too_large") {
      const reply = respondError(bytes, { "connection": "close" }, { message: TOO_LARGE });
      return refuse(context, exchange, reply);
    }
    if (typeof bytes === "string") return exchange.reply(respondBodyError(bytes, BODY_BYTES_MAX));
    const items = parseItems(bytes);
    if ("error" in items) return refuse(context, exchange, respondError(items.error, {}, items));
    void serveItems(context, exchange, items, bytes.length);
  });
}

/**
 * Rejects a whole multi-write, and counts it against the caller's rate limits. Normally only its
 * items are counted, so a rejected multi-write would be free.
 */
function refuse({ limiter }: SharedContext, exchange: Exchange, reply: Reply): void {
  if (limiter?.appliesTo(exchange) !== true) return exchange.reply(reply);
  limiter.admit(exchange, { isRefused: true }, () => exchange.reply(reply));
}

/** Dispatches all items. Never rejects, because errors are reported per item. */
async function serveItems(
  context: SharedContext,
  exchange: Exchange,
  items: readonly Item[],
  bodyBytes: number,
): Promise<void> {
  const { bodies, clock } = context;
  const envelope = new Envelope(exchange.request);
  const results = new Results(context, exchange, items.length);
  const slices = new TimeSlices(clock);
  // Count the whole body until the last item ends, since any pending item keeps it in memory.
  bodies.bytesInFlight += bodyBytes;
  for (let at = 0; at < items.length; at++) {
    if (at > 0 && at % ITEMS_PER_LOOK === 0 && slices.isOver) await slices.yieldToEventLoop();
    exchange.serveItem(new ItemRequest(items[at] as Item, envelope), (reply) => {
      results.add(at, reply);
      if (results.isComplete) bodies.bytesInFlight -= bodyBytes;
    });
  }
}
