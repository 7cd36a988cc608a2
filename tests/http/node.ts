/**
 * A node in the test process. It starts immediately and handles requests without a connection. It
 * also listens, for tests that need real connections.
 *
 * @module
 */

import { startNode } from "../../server/embed.ts";
import type { UrsulaNode } from "../../server/ursula_node.ts";
import { parseFlags } from "../../node/config/cli.ts";
import { resolveConfig } from "../../node/config/resolve.ts";
import { createLog } from "../../node/log.ts";
import { isLong } from "../long.ts";
import type { ServerOptions } from "../server.ts";
import type { Server } from "./client.ts";

/** Flags for a node in the test process that starts faster. `deno task test:long` has the default. */
export const FEW_GROUPS: readonly string[] = isLong ? [] : ["--raft-group-count", "8"];

/** A node of a test, with the same methods as a {@linkcode ServerProcess}. */
export class NodeWithin implements Server {
  readonly #options: ServerOptions;
  readonly #folder: string;
  readonly dataDir: string;
  #node!: UrsulaNode;
  #log = "";
  url = "";
  adminUrl = "";
  address = { hostname: "", port: 0 };

  private constructor(options: ServerOptions, folder: string) {
    this.#options = options;
    this.#folder = folder;
    this.dataDir = options.dataDir ?? `${folder}/data`;
  }

  static async start(options: ServerOptions): Promise<NodeWithin> {
    const node = new NodeWithin(options, await Deno.makeTempDir({ prefix: "ursula-test-" }));
    try {
      await node.#start(options.args);
    } catch (error) {
      await Deno.remove(node.#folder, { recursive: true });
      throw error;
    }
    return node;
  }

  readonly fetch = (request: Request): Promise<Response> => this.#node.fetch(request);

  stderr(): Promise<string> {
    return Promise.resolve(this.#log);
  }

  async restart(args: readonly string[] | undefined = this.#options.args): Promise<void> {
    await this.stop();
    await this.#start(args);
  }

  stop(): Promise<void> {
    return this.#node.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await Deno.remove(this.#folder, { recursive: true });
  }

  async #start(args: readonly string[] = []): Promise<void> {
    const { memory, env = {} } = this.#options;
    const storage = memory ? ["--raft-memory"] : ["--data-dir", this.dataDir];
    const own = ["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"];
    const { config } = await resolveConfig({
      flags: parseFlags(["--core-count", "1", ...own, ...storage, ...args]),
      env,
      readFile: Deno.readTextFile,
      machine: { cores: 1, home: undefined },
    });
    const options = { level: config.logLevel, format: config.logFormat };
    this.#node = await startNode(
      config,
      createLog(options, (line) => this.#log += line, Date.now),
    );
    this.adminUrl = (await this.#node.listenAdmin()).url;
    const { url, hostname, port } = await this.#node.listen();
    this.url = url;
    this.address = { hostname, port };
  }
}

/** The nodes of this process by their flags. Several test files can share them. */
const nodes = new Map<string, Promise<NodeWithin>>();

/** Starts a node in memory before the tests of the calling file, and stops it afterwards. */
export function nodeFixture(args: readonly string[]): () => NodeWithin {
  // Its timers continue between tests. `server/embed_test.ts` tests that it leaves none.
  Deno.test.sanitizer({ ops: false, resources: false });
  const name = args.join(" ");
  let node: NodeWithin | undefined;
  Deno.test.beforeAll(async () => {
    const options = { memory: true, args: [...FEW_GROUPS, ...args] };
    if (!nodes.has(name)) nodes.set(name, NodeWithin.start(options));
    node = await nodes.get(name);
  });
  Deno.test.afterAll(async () => {
    if (nodes.delete(name)) await node?.[Symbol.asyncDispose]();
  });
  return () => {
    if (node === undefined) throw new Error("the node runs only while tests do");
    return node;
  };
}
