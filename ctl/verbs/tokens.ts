import { Argument } from "commander";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { TokenStatus } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";
import { numberList, type Screen, table } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { flag, type Verb } from "../verb.ts";

/** What `tokens` can do besides listing. */
const TOKEN_ACTIONS = ["new", "check"] as const;

interface TokenOptions {
  readonly unused?: boolean;
  readonly shell?: boolean;
}

const HEAD = ["NAME", "HASH", "SINCE", "LAST USED"];
const TOKEN_BYTES = 32;
const UNUSED_MS = 30 * 86_400_000;

export const TOKENS_VERB: Verb = {
  synopsis: "tokens",
  description: "show which tokens are in use, create one, or check one",
  options: [
    new Argument(
      "[action]",
      "new NAME: create a token and its entry for the auth file; " +
        "check FILE TOKEN: show why an auth file accepts or rejects a token, and what it allows",
    ).choices(TOKEN_ACTIONS),
    new Argument("[name]", "name of the new token, or path of the auth file"),
    new Argument("[token]", "the token to check; by default, that of --token or URSULA_TOKEN"),
    flag("--unused", "show only tokens that nobody has used for 30 days"),
    flag("--shell", "with new: print the variables TOKEN and HASH, for eval in a script"),
  ],
  run: tokens,
};

/**
 * Lists the tokens of the auth file, with their last use on any node; or makes or checks one.
 *
 * @param name the name of a new token, or the path of the auth file for a check
 */
async function tokens(
  context: Context,
  action: typeof TOKEN_ACTIONS[number] | undefined,
  name: string | undefined,
  token: string | undefined,
  { unused, shell = false }: TokenOptions,
): Promise<void> {
  const { screen } = context;
  if (action === "new" && token !== undefined) throw new UsageError("tokens new takes one name");
  if (shell && (action !== "new" || screen.json)) {
    throw new UsageError("--shell only works with tokens new, and not with --json");
  }
  if (action === "new") return await make(screen, name, shell);
  if (action === "check") return await check(context, name, token ?? context.token);
  const { nodes } = await context.cluster();
  const list = await askInTurn(nodes, (node) => node.nodes());
  const silent: number[] = [];
  const found = await Promise.all(list.nodes.map(async ({ node_id }) => {
    try {
      return (await askInTurn(nodes, (node) => node.tokens(node_id), () => false)).tokens;
    } catch {
      silent.push(node_id);
      return [];
    }
  }));
  const missing = `no response from node ${numberList(silent)}, which may have got tokens later`;
  if (silent.length > 0 && unused) throw new CliError(missing);
  const since = new Date(Date.now() - UNUSED_MS).toISOString().slice(0, 10);
  const all = merged(found.flat())
    .filter((token) => !unused || (token.last_used ?? token.since) < since);
  await screen.result({ tokens: all, silent_nodes: silent });
  for (const line of table(HEAD, all.map(cellsOf))) await screen.line(line);
  if (silent.length > 0) await screen.note(missing);
}

/**
 * Merges the nodes' reports into one entry per token. The entry has the first day on which any node
 * had the token (`since`), and the last day on which it was used.
 */
export function merged(tokens: readonly TokenStatus[]): TokenStatus[] {
  const all = new Map<string, TokenStatus>();
  for (const token of tokens) {
    const known = all.get(`${token.type} ${token.id}`) ?? token;
    const since = token.since < known.since ? token.since : known.since;
    const isLater = (token.last_used ?? "") > (known.last_used ?? "");
    const last_used = isLater ? token.last_used : known.last_used;
    all.set(`${token.type} ${token.id}`, { ...known, since, last_used });
  }
  return [...all.values()];
}

function cellsOf({ name, type, id, since, last_used }: TokenStatus): string[] {
  return [name, type === "token" ? id : `issuer ${id}`, since, last_used ?? "never"];
}

async function make(screen: Screen, name: string | undefined, shell: boolean): Promise<void> {
  if (name === undefined) throw new UsageError("tokens new needs a name");
  const bytes = crypto.getRandomValues(new Uint8Array(TOKEN_BYTES));
  const token = Buffer.from(bytes).toString("base64url");
  const sha256 = createHash("sha256").update(token).digest("hex");
  // Neither value has a character that is special to a shell.
  if (shell) return await screen.line(`TOKEN=${token} HASH=${sha256}`);
  const entry = { name, sha256, scopes: ["read"], buckets: ["*"] };
  await screen.result({ token, entry });
  await screen.line(`token: ${token}`);
  await screen.line(`entry for "tokens" in the auth file: ${JSON.stringify(entry)}`);
  // A script may take only the hash and write its own entry, so this must hold for any scopes.
  await screen.note(
    'the auth file sets what a token can do; a backend needs the scopes "read" and "write"',
  );
}

async function check(
  context: Context,
  path: string | undefined,
  token: string | undefined,
): Promise<void> {
  if (path === undefined || token === undefined) {
    throw new UsageError("tokens check needs an auth file, and a token or URSULA_TOKEN");
  }
  const { checkToken } = await import("../token_check.ts");
  // A token that was copied from a browser's request often comes with its scheme.
  await checkToken(context, path, token.trim().replace(/^Bearer +/i, ""));
}
