import assert from "node:assert/strict";
import { installSuite } from "../conformance/suite.ts";
import { judge } from "../conformance/verdict.ts";
import { runSuite } from "../conformance/vitest.ts";
import { startServer } from "../server.ts";
import { onNode } from "./program.ts";

const LONG_POLL_MS = 500;
/** As in `tests/conformance/run.ts`. */
const RETRIES = 2;

Deno.test("a server on Node passes the official suite", async () => {
  const args = ["--core-count", "2", "--long-poll-timeout", `${LONG_POLL_MS}ms`];
  await using server = await startServer({ command: await onNode(), args });
  const report = await runSuite(await installSuite(), "node", server.url, LONG_POLL_MS, RETRIES);
  assert.deepEqual(judge("Node", report).problems, []);
});
