// Orders that survive crashes. This backend starts them, passes on approvals, and is their worker.

import { hasCode, Ursula } from "@ursula/client";
import { servePage, startUrsula } from "../app.ts";
import { Workflow } from "./engine.ts";
import { orderIn } from "./order.ts";
import { shop } from "./shop.ts";

const YEAR_MS = 365 * 86_400_000;

const server = await startUrsula("workflow");
const orders = new Workflow(new Ursula(server), "orders", { 1: orderIn(shop) });
// If this program dies, the next one takes over its steps after `leaseMs`.
orders.work({ leaseMs: 5_000, onError: (error) => console.log(`${error}`) });

/** `POST /api/orders/ID` starts an order, and `POST /api/orders/ID/approval` decides on it. */
async function respond(request: Request): Promise<Response> {
  const { pathname } = new URL(request.url);
  const [, id, isApproval] = /^\/api\/orders\/([\w-]{1,64})(\/approval)?$/.exec(pathname) ?? [];
  if (!id || request.method !== "POST") return refuse(404, "There is no such route.");
  const body = await request.json().catch(() => undefined);
  return await (isApproval ? decide(id, body) : place(id, Object(body)));
}

async function place(id: string, { item, approvalMs }: Record<string, unknown>): Promise<Response> {
  if (typeof item !== "string" || !item.trim()) return refuse(400, "Name an item.");
  if (typeof approvalMs !== "number" || approvalMs < 0 || approvalMs > YEAR_MS) {
    return refuse(400, "Allow up to a year for the approval.");
  }
  await orders.start(id, { item, approvalMs });
  return new Response(null, { status: 204 });
}

async function decide(id: string, isApproved: unknown): Promise<Response> {
  if (typeof isApproved !== "boolean") return refuse(400, "Send true or false.");
  try {
    if (await orders.send(id, "approval", isApproved)) return new Response(null, { status: 204 });
    return refuse(409, "Too late: this order is already decided.");
  } catch (error) {
    if (!hasCode(error, "stream_not_found", "bucket_not_found")) throw error;
    return refuse(404, "There is no such order.");
  }
}

function refuse(status: number, text: string): Response {
  return new Response(text, { status });
}

await servePage("workflow", 8004, server, respond);
