/**
 * The reference of `ursulactl`, from the same definitions as its `--help`.
 *
 * @module
 */

import { type Command, Help } from "commander";
import { buildProgram } from "../../ctl/program.ts";
import { GENERATED } from "./generated_mark.ts";

const help = new Help();

/** The text of `docs/reference/ursulactl.md`, before formatting. */
export function ursulactlPage(): string {
  const program = buildProgram(() => {
    throw new Error("generating the reference must not run a command");
  });
  return [
    "# ursulactl reference",
    GENERATED,
    "This page lists every command and flag. `ursulactl COMMAND --help` prints the same " +
    "descriptions, and the [guide](../ursulactl.md) has examples. Durations take a unit, as in " +
    "`500ms`, `30s` or `7d`. A duration without a unit is in seconds. With `--dry-run`, " +
    "a command shows what would happen without changing anything.",
    program.commands.map((command) => `[\`${command.name()}\`](#${command.name()})`).join(" · "),
    "## Global options",
    help.visibleOptions(program).map((option) => item(option.flags, help.optionDescription(option)))
      .join("\n"),
    ...program.commands.flatMap(section),
  ].join("\n\n");
}

function section(command: Command): string[] {
  const args = command.registeredArguments.flatMap((argument) => {
    const description = help.argumentDescription(argument).replace(/^\((.*)\)$/, "$1");
    return description === "" ? [] : item(argument.name(), description);
  });
  const visible = command.options.filter(({ hidden }) => !hidden);
  const dryRun = visible.find(({ long }) => long === "--dry-run");
  const options = visible.filter((option) => option !== dryRun).map((option) =>
    item(option.flags, help.optionDescription(option) + (option.mandatory ? " (required)" : ""))
  );
  return [
    `## ${command.name()}`,
    "```text\n" + help.commandUsage(command) + (dryRun ? " [--dry-run]" : "") + "\n```",
    sentence(command.description()),
    [...args, ...options].join("\n"),
  ];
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
