/**
 * The references of the TypeScript client and the adapters, from their signatures and doc comments.
 *
 * @module
 */

import ts from "typescript";
import { GENERATED } from "./generated_mark.ts";
import {
  type ApiSymbol,
  entryPointsIn,
  isCallable,
  membersOf,
  signatureOf,
} from "./package_api.ts";
import { anchorOf } from "./reference.ts";

/** Readers look for these first. Other classes and functions follow, and then the types. */
const MAIN = ["Ursula", "Stream", "Reader", "Bucket", "Subscription"];
/** Replaces the long list of codes, which have a page of their own. */
const SERVER_CODES = "The union of the server's [error codes](../errors.md).";
/** Most methods take this type, so the introduction explains it instead of a link from each. */
const UBIQUITOUS = "RequestOptions";
/** Nearly all type parameters have these, so the introductions state them once. */
const USUAL_DEFAULTS = /(?<=\b[A-Z]) = unknown\b|(?<=\bM) extends UIMessage = UIMessage\b/g;
const TAG_LABELS: Readonly<Record<string, string>> = {
  default: "Default:",
  deprecated: "Deprecated:",
  returns: "Returns",
  throws: "Throws",
};

/** The text of `docs/reference/client.md`, before formatting. */
export function clientPage(): string {
  return packagePage(
    new URL("../../client/", import.meta.url),
    "TypeScript client reference",
    "This page lists the public API of `@ursula/client`. To get started, " +
      "[install the client](../install.md) and read the [guide](../client.md). " +
      `Most methods accept [\`${UBIQUITOUS}\`](#${
        anchorOf(UBIQUITOUS)
      }), with a \`signal\` that aborts them. ` +
      "Type parameters for messages, snapshots and results default to `unknown`.",
  );
}

/** The text of `docs/reference/adapters.md`, before formatting. */
export function adaptersPage(): string {
  return packagePage(
    new URL("../../adapters/", import.meta.url),
    "Adapters reference",
    "This page lists every entry point of `@ursula/adapters`. " +
      "[Install it](../install.md) with the client and the library that your adapter " +
      "is for. Types such as `Ursula` and `Stream` are in the [client reference](client.md). " +
      "In chats, `M` is your subtype of `UIMessage`, by default `UIMessage` itself.",
  );
}

/** Returns the reference of the package in a directory, before formatting. */
export function packagePage(directory: URL, title: string, introduction: string): string {
  const entries = entryPointsIn(directory);
  const exported = new Set(entries.flatMap(({ symbols }) => symbols.map(({ name }) => name)));
  const supporting = new Map(
    entries.flatMap(({ supportingTypes }) => supportingTypes)
      .filter(({ name }) => !exported.has(name)).map((type) => [type.name, type]),
  );
  const names = exported.union(supporting);
  const sections = entries.flatMap(({ specifier, file, symbols }, at) => {
    const sorted = symbols.toSorted((a, b) =>
      rank(a) - rank(b) || a.name.localeCompare(b.name, "en")
    );
    const described = entries.slice(0, at).flatMap(({ symbols }) => symbols);
    const own = sorted.filter(({ declarations: [first] }) =>
      !described.some(({ declarations }) => declarations[0] === first)
    );
    // A few headings right below need no list.
    const isEvident = own.length === sorted.length && own.length <= 5;
    return [
      `## ${specifier}`,
      textOf(file.statements[0]?.getChildren().find(ts.isJSDoc)?.comment),
      isEvident ? "" : `Exports: ${sorted.map(({ name }) => link(name)).join(", ")}.`,
      ...own.flatMap((symbol) => symbolSection(symbol, names)),
    ];
  });
  if (supporting.size > 0) {
    sections.push(
      "## Supporting types",
      "The signatures above use these types, which you can't import by name.",
      ...supporting.values().flatMap((type) => symbolSection(type, names)),
    );
  }
  const contents = entries.map(({ specifier }) => `- ${link(specifier)}`).join("\n");
  return [`# ${title}`, GENERATED, introduction, contents, ...sections].join("\n\n");
}

function rank({ name, declarations }: ApiSymbol): number {
  if (MAIN.includes(name)) return MAIN.indexOf(name) - MAIN.length;
  return declarations.some((node) => ts.isClassLike(node) || ts.isFunctionLike(node)) ? 0 : 1;
}

function symbolSection({ name, declarations }: ApiSymbol, names: ReadonlySet<string>): string[] {
  const members = declarations.flatMap(membersOf);
  const fields = members.filter((node) => !isCallable(node));
  const methods = Map.groupBy(members.filter((node) => !fields.includes(node)), (node) => {
    if (ts.isConstructorDeclaration(node)) return `new ${name}()`;
    return node.name ? `${name}.${node.name.getText()}()`.replace(".[", "[") : `${name}()`;
  });
  const others = names.difference(new Set([name, UBIQUITOUS]));
  return [
    `### ${name}`,
    ...declarations.flatMap((node) => declaration(node, names)),
    fields.map(field).join("\n"),
    seeAlso([...declarations.filter((node) => !basesOf(node, names)), ...fields], others),
    ...[...methods].flatMap(([heading, overloads]) => [
      `#### \`${heading}\``,
      ...overloads.flatMap((node) => declaration(node, names)),
      seeAlso(overloads, others),
    ]),
  ];
}

/** The types that an interface extends, or undefined if its signature says more than that. */
function basesOf(node: ts.Declaration, names: ReadonlySet<string>): string[] | undefined {
  const found = /^interface \w+(?:\s+extends ([\w, ]+))?$/.exec(signatureOf(node));
  const bases = found?.[1]?.split(", ") ?? [];
  return found && bases.every((name) => names.has(name)) ? bases : undefined;
}

function declaration(node: ts.Declaration, names: ReadonlySet<string>): string[] {
  const { text, tags } = commentOf(node);
  const signature = signatureOf(node);
  if (signature.startsWith("type ServerErrorCode ")) return [SERVER_CODES];
  const bases = basesOf(node, names);
  return [
    bases ? "" : "```ts\n" + signature.replace(USUAL_DEFAULTS, "") + "\n```",
    text,
    bases?.length ? `Extends ${bases.map(link).join(", ")}.` : "",
    tags.map(listItem).join("\n"),
  ];
}

function field(node: ts.Declaration): string {
  const { text, tags } = commentOf(node);
  // Put the signature on one line, and drop the `undefined` that `?` implies.
  const signature = signatureOf(node).replace(/(?<=\()\n\s*|,\n\s*(?=\))/g, "").replace(/\s+/g, " ")
    .replace(/^get (\w+)\(\)/, "$1")
    .replace(": | ", ": ").replace(/^(\w+\?: .*) \| undefined$/, "$1");
  const description = [text, ...tags].join(text.includes("\n\n") ? "\n\n" : " ").trim();
  const code = signature.includes("`") ? `\`\` ${signature} \`\`` : `\`${signature}\``;
  return listItem(code + (description && `: ${description}`));
}

/** Links to the types that signatures mention, because code in Markdown can't contain links. */
function seeAlso(nodes: readonly ts.Declaration[], names: ReadonlySet<string>): string {
  const code = nodes.map(signatureOf).join("\n").replace(/\/\*[^]*?\*\//g, "");
  const words = new Set(code.match(/\b[A-Z]\w+/g));
  const links = [...words].filter((word) => names.has(word)).map(link);
  return links.length === 0 ? "" : `See ${links.join(", ")}.`;
}

function commentOf(node: ts.Node): { text: string; tags: string[] } {
  const comment = node.getChildren().filter(ts.isJSDoc)
    .findLast(({ tags }) => !tags?.some(({ tagName }) => tagName.text === "module"));
  const tags = (comment?.tags ?? []).map((tag) =>
    `${labelOf(tag)} ${textOf(tag.comment)}`.trim().replace(/\.?$/, ".")
  );
  return { text: textOf(comment?.comment), tags };
}

function labelOf(tag: ts.JSDocTag): string {
  if (ts.isJSDocParameterTag(tag)) return `\`${tag.name.getText()}\`:`;
  if (ts.isJSDocTemplateTag(tag)) return `\`${tag.typeParameters[0]?.name.text}\`:`;
  const label = TAG_LABELS[tag.tagName.text];
  if (label === undefined) throw new Error(`add @${tag.tagName.text} to TAG_LABELS`);
  const type = ts.isJSDocThrowsTag(tag) ? tag.typeExpression?.type.getText() : undefined;
  return type === undefined ? label : `${label} \`${type}\``;
}

/** Converts a doc comment to Markdown. Mentions of the manual's pages become links. */
function textOf(comment: ts.JSDoc["comment"]): string {
  return (ts.getTextOfJSDocComment(comment) ?? "")
    .replace(/\{@linkcode\s+([^}\s]+)\s*\}/g, "`$1`")
    .replace(/`docs\/([\w/-]+\.md(?:#[\w-]+)?)`/g, "[docs/$1](../$1)");
}

function listItem(text: string): string {
  return `- ${text.replaceAll("\n", "\n  ")}`;
}

function link(heading: string): string {
  return `[\`${heading}\`](#${anchorOf(heading)})`;
}
