/**
 * `llms.txt`, which tells an LLM what the project is and which page to read.
 *
 * @module
 */

import { GENERATED } from "./generated_mark.ts";

const ROOT = new URL("../../", import.meta.url);
const REFERENCE = [
  "routes",
  "protocol",
  "errors",
  "limits",
  "configuration",
  "metrics",
  "admin-api",
]
  .map((name) => `docs/${name}.md`);

/** The text of `llms.txt`, before formatting. It has every page of the manual. */
export function llmsTxt(): string {
  return [
    "# Ursula",
    "",
    "> Ursula is a distributed, self-hosted server for the Durable Streams Protocol: append-only " +
    "streams over HTTP, which readers can follow live and resume at any offset.",
    "",
    "When you write code for it:",
    "",
    "- Clients use port 4437, and operators port 4438. Each port describes its routes in OpenAPI " +
    "3.1 at `/__ursula/openapi.json`.",
    "- `PUT /v1/stream/{bucket}/{name}` creates a stream, `POST` appends to it, and `GET` reads it. " +
    "An append needs the stream's `Content-Type`. In a JSON stream, each element of an array is " +
    "a message.",
    "- Never calculate an offset. Continue at the `Stream-Next-Offset` of a response until you get " +
    "`Stream-Up-To-Date`, because a response can end before the stream does.",
    "- Only retry an append if it has `Producer-Id`, `Producer-Epoch` and `Producer-Seq`. " +
    "Otherwise, it can be stored twice. The project's clients send these headers for you.",
    "- Recognize an error by its `error.code`, never by its message.",
    "",
    "Each release includes `llms-full.txt`, which contains all of the following pages in one file.",
    ...links("Guides", [
      "README.md",
      ...pagesIn("docs").filter((page) => !REFERENCE.includes(page)),
    ]),
    ...links("Reference", [
      ...pagesIn("docs").filter((page) => REFERENCE.includes(page)),
      ...pagesIn("docs/reference"),
    ]),
    ...links("Recipes", pagesIn("docs/recipes")),
    ...links("Optional", [
      ...pagesIn("docs/examples"),
      "bench/README.md",
      "CHANGELOG.md",
      "SECURITY.md",
      "CONTRIBUTING.md",
      "ARCHITECTURE.md",
      "tests/README.md",
    ]),
    "",
    GENERATED,
    "",
  ].join("\n");
}

function pagesIn(folder: string): string[] {
  return Array.from(Deno.readDirSync(new URL(folder, ROOT)), ({ name }) => `${folder}/${name}`)
    .filter((path) => path.endsWith(".md")).sort();
}

function links(heading: string, pages: readonly string[]): string[] {
  return ["", `## ${heading}`, "", ...pages.map(link)];
}

/** A page with its title and those of its sections, which say best what it answers. */
function link(path: string): string {
  const text = Deno.readTextFileSync(new URL(path, ROOT)).replace(/^ *```[^]*?^ *```$/gm, "");
  const [title, ...sections] = Array.from(text.matchAll(/^##? (.+)$/gm), ([, heading]) => heading);
  return `- [${title}](${path})${sections.length > 0 ? `: ${sections.join("; ")}` : ""}`;
}
