/**
 * A proxy between ursulactl and a node that can change responses.
 *
 * @module
 */

/** Responds to a request. `pass` forwards it, with these headers in addition. */
export type Spoil = (
  request: Request,
  pass: (added?: Record<string, string>) => Promise<Response>,
) => Promise<Response>;

export class Front implements AsyncDisposable {
  readonly url: string;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor(target: string, spoil: Spoil) {
    this.#server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
      const { pathname, search } = new URL(request.url);
      const { method, headers, body } = request;
      const init = { method, body, redirect: "manual" } as const;
      return spoil(
        request,
        (added = {}) =>
          fetch(target + pathname + search, {
            ...init,
            headers: [...headers, ...Object.entries(added)],
          }),
      );
    });
    this.url = `http://127.0.0.1:${this.#server.addr.port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
  }
}

/** Returns an address where nobody listens. */
export function deadUrl(): string {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  listener.close();
  return `http://127.0.0.1:${port}`;
}

/** Returns the same response, but closes the connection after this many bytes. */
export async function brokenOff(response: Response, afterBytes: number): Promise<Response> {
  const whole = new Uint8Array(await response.arrayBuffer());
  let isSent = false;
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (isSent) return controller.error(new Error("broken off"));
      controller.enqueue(whole.subarray(0, afterBytes));
      isSent = true;
    },
  });
  const headers = new Headers(response.headers);
  headers.delete("content-length");
  headers.delete("content-encoding");
  return new Response(body, { status: response.status, headers });
}
