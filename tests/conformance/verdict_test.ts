import assert from "node:assert/strict";
import { judge, PASSED, summary } from "./verdict.ts";
import type { Report, TestResult } from "./vitest.ts";

function report(passed: number, more: Partial<TestResult>[] = []): Report {
  const test: TestResult = {
    fullName: "Basics test",
    ancestorTitles: ["Basics"],
    status: "passed",
    failureMessages: [],
  };
  const assertionResults = [
    ...Array.from({ length: passed }, () => test),
    ...more.map((part) => ({ ...test, ...part })),
  ];
  return {
    numTotalTests: assertionResults.length,
    testResults: [{ status: "passed", message: "", assertionResults }],
  };
}

Deno.test("judge() returns no problems if all tests have passed", () => {
  const verdict = judge("run", report(PASSED));
  assert.deepEqual(verdict.problems, []);
  assert.match(summary(verdict), /^ok {5}run: 338 passed, 0 failed, 0 skipped, 0 repeated$/);
});

Deno.test("judge() counts and prints each repeat of a test that passed in the end", () => {
  const flaky = { fullName: "Basics races", failureMessages: ["got 503", "got 404"] };
  const verdict = judge("run", report(PASSED - 1, [flaky]));
  assert.deepEqual(summary(verdict).split("\n"), [
    "ok     run: 338 passed, 0 failed, 0 skipped, 2 repeated",
    ...["503", "404"].flatMap((status) => ["  repeated: Basics races", `    got ${status}`]),
  ]);
});

Deno.test("judge() returns a failed test and its message", () => {
  const failed = { status: "failed", fullName: "Basics breaks", failureMessages: ["expected 1"] };
  const verdict = judge("run", report(PASSED - 1, [failed]));
  assert.deepEqual(verdict.problems, ["Basics breaks\nexpected 1"]);
  assert.match(summary(verdict), /^FAILED run: 337 passed, 1 failed/);
});

Deno.test("judge() returns a problem for fewer tests, more tests, or none", () => {
  for (const passed of [PASSED - 1, PASSED + 1, 0]) {
    assert.equal(judge("run", report(passed)).problems.length, 1);
  }
});

Deno.test("judge() returns a problem for a skipped test", () => {
  const verdict = judge("run", report(PASSED, [{ status: "skipped" }]));
  assert.deepEqual(verdict.problems, ["did not run (skipped): Basics test"]);
});

Deno.test("judge() returns a problem for a file that can't be loaded", () => {
  const verdict = judge("run", {
    numTotalTests: 0,
    testResults: [{ status: "failed", message: "run by node", assertionResults: [] }],
  });
  assert.equal(verdict.problems[0], "run by node");
});
