/**
 * A machine on the network of a test: runs commands there, and drops packets that it receives.
 *
 * @module
 */

import assert from "node:assert/strict";

/** A rule that drops packets. */
export interface Drop {
  /** Returns the number of packets that it has dropped. @throws after it was removed */
  packets(): Promise<number>;
  /** Lets the packets pass again. */
  remove(): Promise<void>;
}

/** A network namespace with one address. Machines share their files, except for replaced ones. */
export class Machine {
  /** Its IPv4 address. */
  readonly address: string;
  readonly #enter: readonly string[];
  /** Each rule has an nftables table of its own. */
  readonly #tables = new Set<string>();
  #drops = 0;

  /** @param enter runs the command after it on this machine */
  constructor(address: string, enter: readonly string[]) {
    this.address = address;
    this.#enter = enter;
  }

  /** Returns a command line that runs `command` here. It doesn't fork, so signals reach `command`. */
  command(...command: string[]): string[] {
    return [...this.#enter, ...command];
  }

  /** Runs a command and returns its output. @throws its error output unless it succeeds */
  async run(...command: string[]): Promise<string> {
    const [program = "", ...args] = this.command(...command);
    const { success, stdout, stderr } = await new Deno.Command(program, { args }).output();
    const text = new TextDecoder();
    assert.ok(success, `${command.join(" ")} on ${this.address}: ${text.decode(stderr)}`);
    return text.decode(stdout);
  }

  /** Starts a command, whose standard output the caller can read. It ends with the test at the latest. */
  spawn(...command: string[]): Deno.ChildProcess {
    const [program = "", ...args] = this.command(...command);
    return new Deno.Command(program, { args, stdin: "null", stdout: "piped" }).spawn();
  }

  /** Gives this machine its own version of an existing file, such as `/etc/resolv.conf`. */
  async replaceFile(path: string, text: string): Promise<void> {
    const own = await Deno.makeTempFile();
    await Deno.writeTextFile(own, text);
    await this.run("mount", "--bind", own, path);
  }

  /**
   * Drops incoming packets. The sender gets no error, as it would from a rule on its own machine.
   *
   * @param match an nftables match, such as `ip saddr 198.18.0.3 tcp dport 4439`
   */
  async drop(match: string): Promise<Drop> {
    const table = `drop${++this.#drops}`;
    const chain = `type filter hook input priority 0; ${match} counter drop;`;
    await this.run("nft", `table ip ${table} { chain input { ${chain} }; }`);
    this.#tables.add(table);
    return {
      packets: async () => {
        const rules = await this.run("nft", `list table ip ${table}`);
        return Number(/counter packets (\d+)/.exec(rules)?.[1]);
      },
      remove: () => this.#remove(table),
    };
  }

  /** Removes all rules of {@linkcode Machine.drop}. */
  async heal(): Promise<void> {
    await Promise.all(Array.from(this.#tables, (table) => this.#remove(table)));
  }

  async #remove(table: string): Promise<void> {
    if (this.#tables.delete(table)) await this.run("nft", `delete table ip ${table}`);
  }
}
