/**
 * Evaluates a report of the suite: which tests have failed, and whether all of them have run.
 *
 * @module
 */

import type { Report, TestResult } from "./vitest.ts";

/** Number of tests in the locked version of the suite, which must all pass. */
export const PASSED = 338;

/** Begins the report of a repeat. `tests/run.ts` shows it even if the stage passes. */
export const REPEATED = "repeated: ";

/** The result of a run. */
export interface Verdict {
  readonly name: string;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** The failed attempts of tests that passed when they were repeated. */
  readonly repeats: readonly string[];
  /** Why the run has failed. Empty if it was successful. */
  readonly problems: string[];
  /** The server's standard error, if it may help. */
  serverLog?: string;
}

/** Counts the tests of a report and returns what is wrong. */
export function judge(name: string, report: Report): Verdict {
  const tests = report.testResults.flatMap((file) => file.assertionResults);
  const of = (status: string) => tests.filter((test) => test.status === status);
  const passed = of("passed").length;
  const failed = of("failed");
  const skipped = tests.length - passed - failed.length;
  const problems = failed.map((test) => failure(test, test.failureMessages?.[0] ?? ""));
  const repeats = of("passed")
    .flatMap((test) => (test.failureMessages ?? []).map((message) => failure(test, message)));

  for (const file of report.testResults) {
    if (file.status !== "passed" && file.message !== "") problems.push(file.message);
  }
  for (const test of tests) {
    const ran = test.status === "passed" || test.status === "failed";
    if (!ran) problems.push(`did not run (${test.status}): ${test.fullName}`);
  }
  const ran = passed + failed.length;
  if (ran !== PASSED) problems.push(`${ran} tests ran; expected ${PASSED}`);
  return { name, passed, failed: failed.length, skipped, repeats, problems };
}

/** Returns the result of several runs together. */
export function merged(name: string, verdicts: readonly Verdict[]): Verdict {
  const sum = (count: (verdict: Verdict) => number) =>
    verdicts.reduce((total, verdict) => total + count(verdict), 0);
  return {
    name,
    passed: sum(({ passed }) => passed),
    failed: sum(({ failed }) => failed),
    skipped: sum(({ skipped }) => skipped),
    repeats: verdicts.flatMap(({ repeats }) => repeats),
    problems: verdicts.flatMap(({ name, problems }) => problems.map((text) => `${name}: ${text}`)),
  };
}

/** Returns a summary in one line, followed by the details. */
export function summary(verdict: Verdict): string {
  const { name, passed, failed, skipped, repeats, problems, serverLog } = verdict;
  const head = `${problems.length === 0 ? "ok    " : "FAILED"} ${name}: ` +
    `${passed} passed, ${failed} failed, ${skipped} skipped, ${repeats.length} repeated`;
  const log = serverLog === undefined || serverLog === "" ? [] : [`server: ${serverLog.trimEnd()}`];
  const details = [...repeats.map((text) => `${REPEATED}${text}`), ...problems, ...log];
  return [head, ...details.map((line) => `  ${line.replaceAll("\n", "\n    ")}`)].join("\n");
}

function failure(test: TestResult, message: string): string {
  // All further lines of the stack are from vitest.
  return `${test.fullName}\n${message.split("\n").slice(0, 3).join("\n")}`;
}
