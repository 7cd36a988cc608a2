import {
  nameOf,
  OPTION_GROUPS,
  OPTION_KEYS,
  type OptionKey,
  OPTIONS,
  PROGRAM_OPTIONS,
} from "../../node/config/options.ts";
import { defaultText, valueText } from "../../node/config/print.ts";
import { PROFILES } from "../../node/config/profiles.ts";
import type { ProfileName } from "../../node/config/types.ts";
import { GENERATED } from "./generated_mark.ts";

/** What applies to all options of a group. */
const INTRODUCTIONS: Partial<Record<typeof OPTION_GROUPS[number], string>> = {
  Security:
    "The server reloads these files when they change. Certificates and keys are PEM, with the " +
    "chain. See [Security](security.md).",
  Limits: "[Limits](limits.md) also lists the limits that no option changes.",
  "Rate limits and quotas":
    "These apply to each caller, and a token can [override them](security.md#rate-limits-and-quotas).",
};

/** The text of `docs/configuration.md`, before formatting. */
export function configurationPage(): string {
  return [
    "# Configuration",
    "",
    GENERATED,
    "",
    "The option `--data-dir` is `URSULA_DATA_DIR` in the environment, and `data_dir` in the JSON " +
    "file that `--config` or `URSULA_CONFIG` names. All options follow this pattern. The order of " +
    "precedence is flags, environment variables, the file, and then a [profile](#profiles).",
    "",
    "```jsonc",
    "{",
    '  "listen": "0.0.0.0:4437", // all network interfaces',
    '  "data_dir": "/var/lib/ursula",',
    "}",
    "```",
    "",
    "Write durations as `500ms`, `20s`, `5 min`, `1h30m` or `7d`, sizes as `10MB`, `10 MiB`, `10Mi` or " +
    "`1.5GiB`, and rates as `100/s` or `1000/day`. A MB has 1,000,000 bytes and a MiB 1,048,576; " +
    "`10M` is rejected, because programs disagree on its meaning. Switches take `on`, `true`, `yes` " +
    "or `1`, and their opposites. Values mean the same in flags, variables, files and queries.",
    "",
    "If a value below ends with `…`, you can repeat the flag, or separate several values with commas. " +
    "Defaults and ranges are in parentheses. Secrets have no flags, because all users of a machine can read a command line.",
    "",
    "An unknown variable causes a warning, or stops the start if it looks like a typo of an unset " +
    "option that protects data.",
    "",
    "`--print-config` shows all values and where they come from. There are also `--help` and " +
    "`--version`.",
    "",
    ...libraryNames(),
    ...OPTION_GROUPS.flatMap((group) => [
      "",
      `## ${group}`,
      "",
      INTRODUCTIONS[group] ?? "",
      "",
      ...OPTION_KEYS.filter((key) => OPTIONS[key].group === group).map(optionItem),
    ]),
    "",
    "## Profiles",
    "",
    "`--profile` sets these options for the size of a machine:",
    "",
    ...profileTable(),
    "",
    "## Proxies",
    "",
    "The server reaches S3, JWKS endpoints, webhooks and the URLs of `/v1/proxy` through the proxy " +
    "in `HTTP_PROXY` or `HTTPS_PROXY`, except for the domains, addresses and networks in `NO_PROXY`. " +
    "Connections between nodes never use it, but `ursulactl` does, so add your nodes to `NO_PROXY`.",
    "",
    "If the proxy or a server has a certificate from a private CA, put the CA's file " +
    "into `NODE_EXTRA_CA_CERTS`. This works on Deno, too. See also the " +
    "[variables of each client](reference/client-behavior.md#proxy-variables-and-private-cas).",
    "",
    "## The cluster file",
    "",
    "`--raft-cluster-config` names a JSON file that lists the nodes. All nodes can use the same file:",
    "",
    "```jsonc",
    "{",
    '  "cluster_id": "prod",',
    '  "peers": [',
    '    { "node_id": 1, "url": "http://10.0.0.1:4437" },',
    '    { "node_id": 2, "url": "http://10.0.0.2:4437", "cluster": "10.1.0.2:7000" },',
    "  ],",
    '  "init_membership": true,',
    "}",
    "```",
    "",
    "Clients reach a node at `url`, and other nodes at `cluster`, by default 10000 ports above. " +
    "The file can also have the node's own `node_id`. Its values override the config file, but not " +
    "variables and flags.",
    "",
  ].join("\n");
}

/** The pattern of the names in `createNode()`, and those that don't follow it. */
function libraryNames(): string[] {
  const exceptions = OPTION_KEYS.filter((key) => {
    const { flag, kind } = OPTIONS[key];
    const name = flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
    return key !== (kind.placeholder === "TIME" ? name.replace(/(?:Ms)?$/, "Ms") : name);
  }).map((key) => `\`${key}\` for \`${nameOf(OPTIONS[key])}\``);
  const missing = PROGRAM_OPTIONS.map((key) => `\`${nameOf(OPTIONS[key])}\``);
  const list = new Intl.ListFormat("en-GB");
  return [
    "In `createNode()`, names are in camel case, and durations end with `Ms`: `dataDir`, " +
    `\`sseMaxAgeMs\`. The exceptions are ${list.format(exceptions)}. It has no ${
      list.format(missing)
    }.`,
  ];
}

function optionItem(key: OptionKey): string {
  const option = OPTIONS[key];
  const { kind, help, details, secret, repeatable, fallbackText } = option;
  const value = secret ? "" : ` ${kind.placeholder}${repeatable ? "…" : ""}`;
  const fallback = fallbackText ?? `\`${defaultText(key)}\``;
  const facts = [fallback, kind.range].filter((fact) => fact !== undefined && fact !== "none");
  const head = `\`${nameOf(option)}${value}\`${facts.length > 0 ? ` (${facts.join("; ")})` : ""}`;
  return `- ${head}: ${help.replace(/--[a-z-]+/g, "`$&`")}. ${details ?? ""}`;
}

function profileTable(): string[] {
  const names = Object.keys(PROFILES) as ProfileName[];
  const keys = OPTION_KEYS.filter((key) => names.some((name) => key in PROFILES[name].values));
  return [
    `| | ${names.map((name) => `\`${name}\``).join(" | ")} |`,
    `| --- |${" --- |".repeat(names.length)}`,
    `| for | ${names.map((name) => PROFILES[name].meantFor).join(" | ")} |`,
    ...keys.map((key) => {
      const cells = names.map((name) => valueText(key, PROFILES[name].values));
      return `| \`--${OPTIONS[key].flag}\` | ${cells.join(" | ")} |`;
    }),
  ];
}
