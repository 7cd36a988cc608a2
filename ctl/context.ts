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
import { connect } from "./streams.ts";

/** Options of every command. */
export interface CommonOptions {
  /** Path of the manifest; `-` for standard input. */
  readonly config?: string;
  /** Client URLs of the nodes, instead of a manifest. */
  readonly url?: readonly string[];
  readonly token?: string;
  readonly json?: boolean;
}

/** What a command works with. */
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

  /** The nodes, to manage them. */
  async cluster(): Promise<Cluster> {
    return await Cluster.open(await this.#manifest(), this.token);
  }

  /** The nodes, to look at them only: some may refuse access or not respond. */
  async clusterToInspect(): Promise<Cluster> {
    return await Cluster.openToInspect(await this.#manifest(), this.token);
  }

  /** The streams, through any node that responds. */
  async streams(): Promise<Ursula> {
    const { nodes } = await this.#manifest();
    const urls = nodes.map(({ httpUrl }) => httpUrl);
    return connect(urls, this.token, (why) => {
      this.screen.progress(`waiting for a node: ${why}`);
    });
  }

  /** The addresses of the nodes, without asking them. */
  async addresses(): Promise<readonly NodeAddress[]> {
    return (await this.#manifest()).nodes;
  }

  /** Whether the command line contains the nodes. */
  get namesNodes(): boolean {
    return this.#options.config !== undefined || this.#options.url !== undefined;
  }

  /** Options that name the same nodes in another command. */
  get nodeOptions(): string {
    const { config, url } = this.#options;
    if (config !== undefined) return `--config ${config === "-" ? "nodes.json" : config}`;
    return (url ?? [DEFAULT_URL]).map((one) => `--url ${one}`).join(" ");
  }

  /** For commands that read other data from standard input. */
  refuseManifestFromStdin(): void {
    if (this.#options.config !== "-") return;
    throw new UsageError("append reads standard input, so --config must name a file");
  }

  /** The token for all requests. */
  get token(): string | undefined {
    return this.tokenIn(this.#options.token, "URSULA_TOKEN");
  }

  /** The token in an option, or else in an environment variable. */
  tokenIn(option: string | undefined, variable: string): string | undefined {
    const given = option ?? this.machine.env(variable);
    // Remove quotes and white space, which env files can have around it. They can't be in a token.
    const token = given?.trim().replace(/^(["'])(.*)\1$/, "$2");
    return token === "" ? undefined : token;
  }

  /** Standard input can only be read once. */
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
