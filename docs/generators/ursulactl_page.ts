/**
 * The reference of `ursulactl`, from the same definitions as its `--help`.
 *
 * @module
 */

import { type Command, Help, type Option } from "commander";
import { buildProgram } from "../../ctl/program.ts";
import { GENERATED } from "./generated_mark.ts";

const help = new Help();

/** The text of `docs/reference/ursulactl.md`, before formatting. */
export function ursulactlPage(): string {
  const program = buildProgram(() => {
    throw new Error("generating the reference must not run a command");
  });
  const shared = program.commands.flatMap(({ options }) => options.filter(isShared));
  return [
    "# ursulactl reference",
    GENERATED,
    "This page lists every command and flag. `ursulactl COMMAND --help` prints the same " +
    "descriptions, and the [guide](../ursulactl.md) has examples. Durations take a unit, as in " +
    "`500ms`, `30s` or `7d`. A duration without a unit is in seconds.",
    program.commands.map((command) => `[\`${command.name()}\`](#${command.name()})`).join(" · "),
    "## Global options",
    help.visibleOptions(program).map((option) => item(option.flags, help.optionDescription(option)))
      .join("\n"),
    "## Shared options",
    "A command's usage shows which of these it takes, with the default timeout.",
    [...new Set(shared.map((option) => item(option.flags, option.description)))].join("\n"),
    ...program.commands.flatMap(section),
  ].join("\n\n");
}

function section(command: Command): string[] {
  const args = command.registeredArguments.flatMap((argument) => {
    const description = help.argumentDescription(argument).replace(/^\((.*)\)$/, "$1");
    return description === "" ? [] : item(argument.name(), description);
  });
  const visible = command.options.filter(({ hidden }) => !hidden);
  const options = visible.filter((option) => !isShared(option)).map((option) =>
    item(option.flags, help.optionDescription(option) + (option.mandatory ? " (required)" : ""))
  );
  return [
    `## ${command.name()}`,
    "```text\n" + [help.commandUsage(command), ...visible.filter(isShared).map(usageOf)].join(" ") +
    "\n```",
    sentence(command.description()),
    [...args, ...options].join("\n"),
  ];
}

/** Whether an option means the same in many commands, so that it is only described once. */
function isShared({ long, mandatory }: Option): boolean {
  return long === "--dry-run" || long === "--timeout" || long === "--node" && mandatory;
}

function usageOf({ flags, long, mandatory, defaultValueDescription }: Option): string {
  if (mandatory) return flags;
  return defaultValueDescription ? `[${long} ${defaultValueDescription}]` : `[${flags}]`;
}

function item(term: string, description: string): string {
  return `- \`${term}\`: ${markdown(description)}`;
}

function sentence(text: string): string {
  return markdown(`${text.charAt(0).toUpperCase()}${text.slice(1)}.`);
}

/** Formats flags and placeholders as code. Markdown would treat `<from>` as an HTML tag. */
function markdown(text: string): string {
  return text.replace(/--[\w-]+|<\w+>|\{\w+\}/g, "`$&`");
}
