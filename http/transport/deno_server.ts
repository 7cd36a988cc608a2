import { setSocketOptions } from "../../io/connections.ts";
import type { Handler } from "../handler.ts";
import { responseOf } from "./response.ts";
import type { HttpServer, ServerOptions } from "./server.ts";

/** Starts a server of Deno. */
export function serveOnDeno(handle: Handler, options: ServerOptions): HttpServer {
  const { hostname, port, reusePort, tls } = options;
  let isFirstRequest = true;
  const server = Deno.serve({
    hostname,
    port,
    ...(reusePort ? { reusePort } : {}),
    ...(tls === undefined ? {} : { cert: tls.certificate, key: tls.key }),
    onListen() {},
  }, (request, arrival) => {
    // Connections that were made before the listener had its options haven't inherited them.
    if (isFirstRequest) setSocketOptions(own);
    isFirstRequest = false;
    return handle(request, arrival).then(responseOf);
  });
  const { addr, finished } = server;
  const { hostname: host, port: own } = addr;
  setSocketOptions(own);
  return { hostname: host, port: own, finished, shutdown: () => server.shutdown() };
}
