import type { Ursula } from "../client/mod.ts";
import { decodeText } from "../protocol/mod.ts";
import { Cluster } from "./cluster.ts";
import { UsageError } from "./errors.ts";
import type { Machine } from "./machine.ts";
import {
  DEFAULT_URL,
  type Manifest,
  manifestOf,
  type NodeAddress,
  parseManifest,
} from "./manifest.ts";
import { Screen } from "./output.ts";
import { shellWord } from "./shell.ts";
import { connect } from "./streams.ts";

/** Options of every command. */
export interface CommonOptions {
  /** Path of the manifest, the file that lists the nodes; `-` for standard input. */
  readonly config?: string;
  /** Client URLs of the nodes, instead of a manifest. */
  readonly url?: readonly string[];
  readonly token?: string;
  readonly json?: boolean;
}

/** The environment of a command: its machine, its output, and the nodes that it targets. */
export class Context {
  readonly machine: Machine;
  readonly screen: Screen;
  /** When the command began, by `performance.now()`. */
  readonly startedMs: number;
  readonly #options: CommonOptions;
  #read: Promise<Manifest> | undefined;

  constructor(machine: Machine, options: CommonOptions) {
    this.machine = machine;
    this.screen = new Screen(machine, options.json === true);
    this.startedMs = machine.startedMs ?? performance.now();
    this.#options = options;
  }

  /** Connects to the nodes in order to manage them. */
  async cluster(): Promise<Cluster> {
    return await Cluster.open(await this.#manifest(), this.token);
  }

  /** Connects to the nodes for a read-only command. Some may deny access or be down. */
  async clusterToInspect(): Promise<Cluster> {
    return await Cluster.openToInspect(await this.#manifest(), this.token);
  }

  /** Returns a stream client that uses any node that responds. */
  async streams(): Promise<Ursula> {
    const { nodes } = await this.#manifest();
    const urls = nodes.map(({ httpUrl }) => httpUrl);
    return connect(urls, this.token, (why) => {
      this.screen.progress(`waiting for a node: ${why}`);
    });
  }

  /** Returns the nodes' addresses without contacting them. */
  async addresses(): Promise<readonly NodeAddress[]> {
    return (await this.#manifest()).nodes;
  }

  /** Whether the command line has `--config` or `--url`. */
  get namesNodes(): boolean {
    return this.#options.config !== undefined || this.#options.url !== undefined;
  }

  /**
   * The `--config` or `--url` options of this command, as text. Messages include them when they
   * suggest another command for the same nodes.
   */
  get nodeOptions(): string {
    const { config, url } = this.#options;
    const word = (text: string) => shellWord(text, this.machine.usesCmd);
    if (config !== undefined) return `--config ${config === "-" ? "nodes.json" : word(config)}`;
    return (url ?? [DEFAULT_URL]).map((one) => `--url ${word(one)}`).join(" ");
  }

  /** Rejects `--config -`. Called by commands that read their data from standard input. */
  refuseManifestFromStdin(): void {
    if (this.#options.config !== "-") return;
    throw new UsageError("this command reads standard input, so --config must name a file");
  }

  /** The token for all requests. */
  get token(): string | undefined {
    return this.tokenIn(this.#options.token, "URSULA_TOKEN");
  }

  /** Returns the token from an option, falling back to an environment variable. */
  tokenIn(option: string | undefined, variable: string): string | undefined {
    const given = option ?? this.machine.env(variable);
    // Env files can leave quotes and white space around the value. A token never contains them.
    const token = given?.trim().replace(/^(["'])(.*)\1$/, "$2");
    return token === "" ? undefined : token;
  }

  /** Returns the manifest. It is cached, because standard input can only be read once. */
  #manifest(): Promise<Manifest> {
    return this.#read ??= this.#readManifest();
  }

  async #readManifest(): Promise<Manifest> {
    const { config, url } = this.#options;
    if (config !== undefined && url !== undefined) {
      throw new UsageError("use either --config or --url, not both");
    }
    if (config === undefined) return manifestOf(url ?? [DEFAULT_URL]);
    if (config === "-") {
      const bytes = await new Response(this.machine.stdin).bytes();
      return parseManifest(decodeText(bytes), "standard input");
    }
    let text: string;
    try {
      text = await this.machine.readTextFile(config);
    } catch (error) {
      throw new UsageError(`--config: cannot read ${config}: ${(error as Error).message}`);
    }
    return parseManifest(text, config);
  }
}
