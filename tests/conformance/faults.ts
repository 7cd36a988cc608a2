/**
 * A proxy between an official client and a server. The suite of the clients tells it which responses
 * to spoil, as it tells the official server.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { bodyOf, HttpProxy, type ProxyResponse, withBody } from "../proxy.ts";

/** What to do with the next requests for a path. */
interface Fault {
  readonly path: string;
  readonly count: number;
  /** Respond with this status instead of asking the server. */
  readonly status?: number;
  readonly retryAfter?: number;
  readonly method?: string;
  readonly probability?: number;
  readonly delayMs?: number;
  readonly jitterMs?: number;
  readonly dropConnection?: boolean;
  readonly truncateBodyBytes?: number;
  readonly corruptBody?: boolean;
  readonly injectSseEvent?: { readonly eventType: string; readonly data: string };
}

const CONTROL_PATH = "/_test/inject-error";
/** The suite uses paths such as `/test`, and a server's own streams begin like this. */
const PREFIX = "/v1/stream";

/** Starts a proxy for the server at `target`. Faults of a path end after `count` requests. */
export function startFaultyProxy(target: string): Promise<HttpProxy> {
  const faults = new Map<string, Fault & { left: number }>();

  function next(path: string, method: string): Partial<Fault> {
    const fault = faults.get(path);
    if (fault === undefined || (fault.method ?? method) !== method) return {};
    if (Math.random() > (fault.probability ?? 1)) return {};
    if (--fault.left === 0) faults.delete(path);
    return fault;
  }

  return HttpProxy.start(target, async (request, forward) => {
    if (request.path === CONTROL_PATH) {
      if (request.method === "DELETE") faults.clear();
      else {
        const fault = JSON.parse(request.body.toString()) as Fault;
        faults.set(fault.path, { ...fault, left: fault.count });
      }
      return { status: 200, headers: {}, body: [] };
    }
    const fault = next(request.path, request.method);
    const { delayMs = 0, jitterMs = 0, status, retryAfter } = fault;
    if (delayMs > 0) {
      const ms = delayMs + jitterMs * Math.random();
      await new Promise((resolve) => setTimeout(resolve, ms));
    }
    if (fault.dropConnection) throw new Error("dropped");
    if (status !== undefined) {
      const headers = {
        "content-type": "text/plain",
        ...retryAfter !== undefined && { "retry-after": `${retryAfter}` },
      };
      return { status, headers, body: [Buffer.from("Injected error for testing")] };
    }
    const path = request.path.startsWith(PREFIX) ? request.path : PREFIX + request.path;
    return spoil(await forward({ ...request, path }), fault);
  });
}

async function spoil(response: ProxyResponse, fault: Partial<Fault>): Promise<ProxyResponse> {
  const { truncateBodyBytes, corruptBody, injectSseEvent } = fault;
  if (truncateBodyBytes !== undefined || corruptBody) {
    const body = (await bodyOf(response)).subarray(0, truncateBodyBytes);
    // JSON never begins like this.
    if (corruptBody) body.write("XY");
    return withBody(response, [body]);
  }
  const isEvents = /^text\/event-stream/.test(response.headers["content-type"] ?? "");
  if (injectSseEvent === undefined || !isEvents) return response;
  const { eventType, data } = injectSseEvent;
  async function* events() {
    yield Buffer.from(`event: ${eventType}\ndata: ${data}\n\n`);
    yield* response.body;
  }
  return withBody(response, events());
}
