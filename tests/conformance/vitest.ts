/**
 * Runs the installed suite with vitest in Node or Deno, and reads its JSON report.
 *
 * @module
 */

import { SUITE_FILE } from "./suite.ts";

/** The runtime of vitest and the tests. */
export type Runtime = "node" | "deno";

/** The fields of vitest's JSON report that are used. */
export interface Report {
  readonly numTotalTests: number;
  readonly testResults: readonly {
    readonly status: string;
    readonly message: string;
    readonly assertionResults: readonly TestResult[];
  }[];
}

/** A test in a {@linkcode Report}. */
export interface TestResult {
  readonly fullName: string;
  readonly ancestorTitles: readonly string[];
  /** `passed`, `failed`, `skipped`, `pending` or `todo`. */
  readonly status: string;
  /** Also those of earlier attempts, if the test was repeated. */
  readonly failureMessages: readonly string[] | null;
}

/** A run that takes longer hangs. The suite itself takes half a minute. */
const RUN_MS_MAX = 900_000;

/**
 * Runs the suite in `folder` against the server at `url`.
 *
 * @param retries how often to repeat a failed test
 * @param env further variables for vitest
 * @throws an error if there is no report
 */
export async function runSuite(
  folder: string,
  runtime: Runtime,
  url: string,
  longPollTimeoutMs: number,
  retries = 0,
  env: Readonly<Record<string, string>> = {},
): Promise<Report> {
  const reportPath = await Deno.makeTempFile({ prefix: "ursula-conformance-", suffix: ".json" });
  const args = [
    "node_modules/vitest/vitest.mjs",
    "run",
    "--reporter=json",
    `--outputFile=${reportPath}`,
    // On a busy machine, the default of 5 s is too short for a test with 100,000 assertions.
    "--testTimeout=60000",
    `--retry=${retries}`,
    SUITE_FILE,
  ];
  try {
    const output = await new Deno.Command(runtime === "node" ? "node" : Deno.execPath(), {
      args: runtime === "node" ? args : ["run", "-A", ...args],
      cwd: folder,
      env: {
        ...env,
        URSULA_SUITE_URL: url,
        URSULA_SUITE_RUNTIME: runtime,
        URSULA_SUITE_LONG_POLL_MS: String(longPollTimeoutMs),
      },
      stdin: "null",
      signal: AbortSignal.timeout(RUN_MS_MAX),
    }).output();
    const report = await Deno.readTextFile(reportPath);
    if (report === "") {
      const text = new TextDecoder();
      throw new Error(
        `vitest under ${runtime} left no report (exit code ${output.code})\n` +
          text.decode(output.stdout) + text.decode(output.stderr),
      );
    }
    return JSON.parse(report) as Report;
  } finally {
    await Deno.remove(reportPath);
  }
}
