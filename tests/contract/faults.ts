/**
 * What the proxy can do to a request and its response.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { bodyOf, type Handler, withBody } from "../proxy.ts";

/** Does no harm, for scenarios that only wait for a request. */
export const pass: Handler = (request, forward) => forward(request);

/** Breaks the connection before the server gets the request. */
export const dropRequest: Handler = () => Promise.reject(new Error("dropped"));

/** Never responds, and keeps the connection open. */
export const silence: Handler = () => new Promise(() => {});

/** Lets the server apply the request, discards the response, and continues with another fault. */
export function afterApplying(fault: Handler): Handler {
  return async (request, forward) => {
    await bodyOf(await forward(request));
    return fault(request, forward);
  };
}

/** Breaks the connection after the server has applied the request. */
export const dropResponse: Handler = afterApplying(dropRequest);

/** Holds the request until `release` resolves. */
export function delay(release: Promise<unknown>, fault = pass): Handler {
  return (request, forward) => release.then(() => fault(request, forward));
}

/** Responds in place of the server. */
export function respond(status: number, text = "Refused", type = "text/plain"): Handler {
  const headers = { "content-type": type, "access-control-allow-origin": "*" };
  return () => ({ status, headers, body: [Buffer.from(text)] });
}

/** Responds with an error that looks like one of the server. */
export function refuse(status: number, code: string): Handler {
  return respond(
    status,
    JSON.stringify({ error: { code, message: "Refused" } }),
    "application/json",
  );
}

/** Responds like a network that wants its user to log in. */
export const loginPage: Handler = respond(200, "<p>Log in to this network", "text/html");

/** Sends the request with another token. */
export function withToken(token: string): Handler {
  return (request, forward) =>
    forward({ ...request, headers: { ...request.headers, authorization: `Bearer ${token}` } });
}

/** Passes a HEAD on as a GET, as caches do, and responds with the headers. */
export const headAsGet: Handler = async (request, forward) => {
  const response = await forward({ ...request, method: "GET" });
  await bodyOf(response);
  return { ...response, body: [] };
};

/** Breaks the connection in the middle of the response's body. */
export const cutConnection: Handler = async (request, forward) => {
  const response = await forward(request);
  async function* half() {
    const body = await bodyOf(response);
    yield body.subarray(0, body.length >> 1);
    throw new Error("cut");
  }
  return { ...response, body: half() };
};

/** Changes the body of a response with the status 200, and frames it correctly. */
export function editBody(edit: (text: string) => string): Handler {
  return async (request, forward) => {
    const response = await forward(request);
    if (response.status !== 200) return response;
    return withBody(response, [Buffer.from(edit((await bodyOf(response)).toString()))]);
  };
}

/** Keeps the first half of a body. */
export const halfBody: Handler = editBody((text) => text.slice(0, text.length >> 1));

/** Replaces a header that the response has, or removes it if there is no value. */
export function editHeader(name: string, value?: string): Handler {
  return async (request, forward) => {
    const response = await forward(request);
    const { [name]: old, ...others } = response.headers;
    return { ...response, headers: old && value ? { ...others, [name]: value } : others };
  };
}

/** Changes each server-sent event, which `edit` gets without the empty line at its end. */
export function editEvents(edit: (event: string) => string): Handler {
  return async (request, forward) => {
    const response = await forward(request);
    async function* edited() {
      let rest = "";
      for await (const chunk of response.body) {
        const events = (rest + chunk.toString("latin1")).split("\n\n");
        rest = events.pop() ?? "";
        for (const event of events) yield Buffer.from(`${edit(event)}\n\n`, "latin1");
      }
    }
    return withBody(response, edited());
  };
}

/** Applies these faults to successive requests, and then begins again. */
export function inTurn(...faults: Handler[]): Handler {
  let count = 0;
  return (request, forward) => (faults[count++ % faults.length] ?? pass)(request, forward);
}
