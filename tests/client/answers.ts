/**
 * A client with a simulated server.
 *
 * @module
 */

import { Ursula } from "../../client/mod.ts";
import { inOwnProcess } from "../fixtures/worker_process.ts";
import type { ConnectOptions } from "../../client/transport/connection.ts";

/** The server responds, closes the connection, or never responds. */
export type Answer = Response | Error | "silence";

/** Returns a client with a server that sends these responses, and the requests that it got. */
export function clientOf(
  answers: Answer[],
  { urls = ["http://one", "http://two"], ...options }: ConnectOptions & { urls?: string[] } = {},
): { readonly requests: Request[]; readonly ursula: Ursula } {
  const requests: Request[] = [];
  const answer = (input: URL | RequestInfo, init?: RequestInit): Promise<Response> => {
    const request = new Request(input, init);
    requests.push(request);
    const next = answers.shift();
    if (next === undefined) throw new Error(`nobody expects ${request.method} ${request.url}`);
    if (next instanceof Response) return Promise.resolve(next);
    if (next instanceof Error) return Promise.reject(next);
    return new Promise((_, reject) => {
      request.signal.addEventListener("abort", () => reject(request.signal.reason));
    });
  };
  return {
    requests,
    ursula: inOwnProcess(new Ursula(urls, { retryMs: 10_000, ...options, fetch: answer })),
  };
}

/** Headers of a JSON stream. */
export const JSON_STREAM = { "content-type": "application/json", "stream-next-offset": "1" };

/** An error response. */
export function failure(status: number, code: string, headers = {}): Response {
  return Response.json({ error: { code, message: "why" } }, { status, headers });
}

/** The response to a successful append. */
export function stored(): Response {
  return new Response(null, { status: 200, headers: { "stream-next-offset": "2" } });
}

/** The response for an existing stream. */
export function found(): Response {
  return new Response(null, { headers: JSON_STREAM });
}
