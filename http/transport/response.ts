import type { Reply } from "../reply.ts";
import { SharedBody } from "./shared_body.ts";

/** Turns a reply into a `Response`, for `Deno.serve` and for programs that embed a node. */
export function responseOf({ status, headers, body }: Reply): Response {
  if (body instanceof SharedBody) return body.response(status, headers);
  if (body !== null) return new Response(body as BodyInit, { status, headers });
  // For the headers of an append, this takes half the time that Deno's constructor takes.
  const response = status === 200 ? new Response() : new Response(null, { status });
  for (const name in headers) response.headers.append(name, headers[name] as string);
  return response;
}
