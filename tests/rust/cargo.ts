/**
 * Runs Cargo for the crate in `rust/`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { cached } from "../cached.ts";
import { missing } from "../docs/programs.ts";

/** The folder of the crate. */
export const CRATE: string = fileURLToPath(new URL("../../rust", import.meta.url));
/**
 * All builds share this folder, so that dependencies are compiled once. It is outside the checkout,
 * which other tests walk while Cargo creates and deletes folders.
 */
const TARGET = Deno.env.get("CARGO_TARGET_DIR") ?? await cached("rust-target", () => {});

/** Adds a test that is skipped if the machine has no Rust. */
export function rustTest(name: string, fn: (test: Deno.TestContext) => Promise<void>): void {
  const skipped = missing("Rust 1.100");
  Deno.test({ name: name + skipped, ignore: skipped !== "", fn });
}

/** Runs a command that has to succeed, and returns its standard output. */
export async function cargo(
  args: string[],
  { cwd = CRATE, env }: Pick<Deno.CommandOptions, "cwd" | "env"> = {},
): Promise<string> {
  const options = { args, cwd, env: { CARGO_TARGET_DIR: TARGET, ...env } };
  const { success, stdout, stderr } = await new Deno.Command("cargo", options).output();
  const [out = "", errors] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  assert.ok(success, `cargo ${args.join(" ")} has failed:\n${out}${errors}`);
  return out;
}

/** Builds a program of `rust/harness/`, and returns its path. */
export async function build(name: string, profile: "debug" | "release" = "debug"): Promise<string> {
  const flags = profile === "release" ? ["--release"] : [];
  await cargo(["build", "--locked", "--workspace", "--bin", name, ...flags]);
  return `${TARGET}/${profile}/${name}`;
}
