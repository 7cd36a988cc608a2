/**
 * Runs a program in a Deno process that has no file descriptors left.
 *
 * @module
 */

const PRELUDE = `
  // Deno sets up signals half a second after its start, and panics if it has no descriptors then.
  Deno.addSignalListener("SIGHUP", () => {});
  const taken = [];
  const release = () => taken.splice(0).forEach((file) => file.close());
  try { for (;;) taken.push(Deno.openSync("/dev/null")); } catch { /* none are left */ }`;

/** Returns what `program` has printed. It calls `release()` to end the shortage. */
export async function runStarved(program: string): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command("sh", {
    args: ["-c", 'ulimit -n 300; exec "$0" eval "$1"', Deno.execPath(), PRELUDE + program],
    env: { NO_COLOR: "1" },
  }).output();
  const text = new TextDecoder();
  if (!success) throw new Error(text.decode(stderr));
  return text.decode(stdout);
}
