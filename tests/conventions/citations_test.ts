import assert from "node:assert/strict";
import { wrongCitations } from "./citations.ts";
import { paths, readProjectFile, type SourceFile, sourceFile, sourceFiles } from "./source.ts";

const MISSING = "SPEC";

/** A file without code. All of its text counts. */
function page(path: string, text: string): SourceFile {
  return { path, text, code: "" };
}

Deno.test("comments and pages cite no text that the project doesn't have", async () => {
  const names = await paths(".md");
  const pages = await Promise.all(
    names.map(async (path) => page(path, await readProjectFile(path))),
  );
  assert.deepEqual(wrongCitations([...await sourceFiles(), ...pages]), []);
});

Deno.test("wrongCitations() complains about each way to cite a missing text", () => {
  const wrong = [
    `/** Offsets (${MISSING} section 3). */`,
    `// ${MISSING} sections 8 and 9`,
    `// below ${MISSING}'s 512 MiB`,
    `/**\n * As ${MISSING}\n * section 8 has it.\n */`,
    `// as ${MISSING}\n// section 8 has it`,
  ];
  for (const text of wrong) {
    assert.equal(wrongCitations([sourceFile("node/a.ts", text)]).length, 1, text);
  }
  assert.equal(wrongCitations([page("docs/a.md", `See ${MISSING} section 3.`)]).length, 1);
});

Deno.test("wrongCitations() leaves standards, headings and strings alone", () => {
  const right = [
    "// RFC 9110 section 14.2",
    '// `docs/consistency.md`, "Failures"',
    `const name = "${MISSING} section 3";`,
  ];
  for (const text of right) assert.deepEqual(wrongCitations([sourceFile("a.ts", text)]), [], text);
});
