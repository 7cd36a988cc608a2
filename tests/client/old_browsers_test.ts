/** Checks the code for browsers against the oldest supported ones. */

import assert from "node:assert/strict";
import { apiProblemsOf, OLDEST, syntaxProblemsOf } from "./old_browsers.ts";

/** The rest of `adapters/ai.ts`, and the other adapters, are for backends. */
const FOR_BROWSERS = `
  export * as client from "./client/mod.ts";
  export * as fetch from "./client/fetch.ts";
  export * as aiReact from "./adapters/ai_react.ts";
  export * as assistantUi from "./adapters/assistant_ui.ts";
  export * as react from "./adapters/react.ts";
  export * as yjs from "./adapters/yjs.ts";
  export { ChatSession } from "./adapters/ai/page/session.ts";
  export { readChat } from "./adapters/ai/backend/store.ts";
`;

const TOO_NEW = [
  "AbortSignal.any([])",
  "AbortSignal.timeout(1)",
  "Response.json(1)",
  "URL.canParse('')",
  "Promise.withResolvers()",
  "[1].toSorted()",
  "(blob as Blob | undefined)?.bytes()",
  "new URLSearchParams().size",
  "new Map().values().map(String)",
  "requestIdleCallback(() => {})",
];
const OLD_ENOUGH = ["[1].findLast(Boolean)", "new Response().json()", "AbortSignal.abort()"];

async function problemsIn(
  lines: readonly string[],
  problemsOf: typeof apiProblemsOf,
): Promise<string[]> {
  const file = await Deno.makeTempFile({ suffix: ".ts" });
  try {
    await Deno.writeTextFile(file, lines.join(";\n"));
    return problemsOf(`import ${JSON.stringify(file)};`);
  } finally {
    await Deno.remove(file);
  }
}

Deno.test("the client and the adapters for browsers use nothing that the oldest ones lack", () => {
  assert.deepEqual(syntaxProblemsOf(`${FOR_BROWSERS} export * from "./adapters/ai.ts";`), []);
  assert.deepEqual(apiProblemsOf(FOR_BROWSERS), []);
});

Deno.test("the check of old browsers finds newer APIs, and accepts older ones", async () => {
  const lines = [...TOO_NEW, ...OLD_ENOUGH];
  const found = (await problemsIn(lines, apiProblemsOf)).map((problem) =>
    Number(/:(\d+): /.exec(problem)?.[1])
  );
  assert.deepEqual([...new Set(found)].map((line) => lines[line - 1]), TOO_NEW);
});

Deno.test("the check of old browsers finds newer syntax", async () => {
  for (const code of ["class A { static { f(); } }", "f(/(?<=a)b/)", "{ using a = f(); }"]) {
    assert.match(`${await problemsIn([code], syntaxProblemsOf)}`, /unsupported syntax/, code);
  }
});

Deno.test("the manual states the versions that are checked", async () => {
  const page = new URL("../../docs/reference/client-behavior.md", import.meta.url);
  const text = (await Deno.readTextFile(page)).replaceAll("\n", " ");
  assert.ok(text.includes(`Safari ${OLDEST.safari} and Chrome ${OLDEST.chrome}`));
});
