/**
 * Lets a request wait as nothing but the runtime's own objects.
 *
 * Our wrappers would be promoted to V8's old generation while they wait, and there keep alive all
 * that the handler links to them later. So they are dropped, and made anew after the wait.
 *
 * @module
 */

import type { Reply } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import type { Arrival } from "./stalled_clients.ts";

/** A request, its client, and where its reply goes. */
export interface OpenRequest {
  readonly request: HttpRequest;
  readonly arrival: Arrival;
  readonly resolve: (reply: Reply) => void;
}

/** A request that waits. Its body has been read, and isn't part of it. */
export interface Aside {
  /** Call this once, when the wait is over. */
  resume(): OpenRequest;
}

/** Sets a request aside. Don't use `open` afterwards: the reply goes to the result of `resume()`. */
export function setAside(open: OpenRequest): Aside {
  return open.arrival.setAside?.(open.resolve) ?? { resume: () => open };
}
