/**
 * Restarts nodes when it gets a request, so that they stay child processes of the test. Its command
 * can be passed to `ursulactl restart`.
 *
 * @module
 */

import type { Cluster } from "../cluster/cluster.ts";

export class Supervisor implements AsyncDisposable {
  /** Ids of restarted nodes, in order. */
  readonly restarts: number[] = [];
  /** Functions to call instead of restarting a node. */
  instead = new Map<number, () => Promise<void>>();
  readonly #cluster: Cluster;
  #server: Deno.HttpServer<Deno.NetAddr> | undefined;
  readonly #files: string[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** The command for restarting `{node_id}`. */
  get command(): string {
    this.#server ??= Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      async (request) => {
        const id = Number(new URL(request.url).searchParams.get("node"));
        const instead = this.instead.get(id);
        if (instead !== undefined) {
          await instead();
          return new Response("done otherwise\n");
        }
        await this.restart(id);
        return new Response("restarted\n");
      },
    );
    return `curl -sf 'http://127.0.0.1:${this.#server.addr.port}/?node={node_id}' >/dev/null`;
  }

  /** Stops the node if it is running, and starts it. */
  async restart(id: number): Promise<void> {
    const node = this.#cluster.node(id);
    if (node.state === "up") await node.stop();
    await node.launch();
    this.restarts.push(id);
  }

  /** Returns the path of a file with all nodes, which is deleted at the end. */
  manifest(): string {
    const nodes = this.#cluster.nodes.map(({ id, url, adminUrl }) => ({
      id,
      http_url: url,
      admin_url: adminUrl,
    }));
    const path = Deno.makeTempFileSync({ prefix: "ursula-manifest-", suffix: ".json" });
    this.#files.push(path);
    Deno.writeTextFileSync(path, JSON.stringify({ nodes }));
    return path;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.shutdown();
    for (const path of this.#files) Deno.removeSync(path);
  }
}
