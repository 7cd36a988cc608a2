/** Marked branches for `marks_test.ts`. @module */

export async function sizeOf(count: number, wait: Promise<void>): Promise<string> {
  if (count > 10) {
    // mark: large
    return "large";
  }
  await wait;
  // mark: small
  // Another comment can follow.
  return "small";
}

export function unused(): void {
  // mark: unused
  throw new Error("not used");
}
