/** Finds the test files that take longest. @module */

const TEST_CASE = /<testcase [^>]*?classname="(?:\.\/)?([^"]*)" time="([\d.]+)"/g;
/** The time of a step is part of its test's. */
const STEP = / name="[^"]* &gt; /;

/**
 * Returns each file with the seconds that its tests took, the slowest first.
 *
 * @param reports of `deno test`, in the JUnit format
 */
export function durationsIn(reports: readonly string[]): [file: string, seconds: number][] {
  const totals = new Map<string, number>();
  for (const [tag, file = "", seconds] of reports.join("").matchAll(TEST_CASE)) {
    if (!STEP.test(tag)) totals.set(file, (totals.get(file) ?? 0) + Number(seconds));
  }
  return [...totals].sort(([, one], [, other]) => other - one);
}
