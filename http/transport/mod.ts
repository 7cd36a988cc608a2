/**
 * Moves requests and responses over connections, without knowing what they mean.
 *
 * Begin with `serve.ts`, which listens with the server of Deno or Node (`server.ts`). `body.ts` reads
 * request bodies within a limit of memory. `outgoing.ts` and `stalled_clients.ts` keep slow clients
 * from holding too much of it, and `certificates.ts` reads the files for HTTPS.
 *
 * @module
 */

export { EmbeddedServer } from "./embedded.ts";
export { FileHandleMonitor } from "./handle_monitor.ts";
export { responseOf } from "./response.ts";
export { listen, type Listener, type ListenOptions } from "./serve.ts";
