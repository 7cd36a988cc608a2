/**
 * The version of the release is in `deno.json`. Package managers and Docker need it in files of their
 * own, so `deno task version` copies it there.
 *
 * @module
 */

import manifest from "../../deno.json" with { type: "json" };
import { readProjectFile } from "./source.ts";

const OF_PACKAGE = /(?<="name": "@ursula\/\w+",\s+"version": ")[^"]+/g;
const OF_IMAGE = /(?<=\bursula:)\d+\.\d+\.\d+[\w.-]*/g;
/** Deno would rewrite a lock file with another version during a test run. */
const OF_LINK = /(?<="jsr:@ursula\/\w+@)[^"]+/g;

/** The files with a copy, and where it is. */
export const COPIES: Readonly<Record<string, RegExp>> = {
  "adapters/deno.json": OF_PACKAGE,
  "client/deno.json": OF_PACKAGE,
  "package.json": OF_PACKAGE,
  "package-lock.json": OF_PACKAGE,
  "python/pyproject.toml": /(?<=^version = ")[^"]+/gm,
  "python/src/ursula/_connection.py": /(?<="ursula-python\/)[^"]+/g,
  "rust/Cargo.toml": /(?<=^version = ")[^"]+/gm,
  "rust/Cargo.lock": /(?<=name = "ursula-client"\nversion = ")[^"]+/g,
  "deploy/compose.garage.yaml": OF_IMAGE,
  "deploy/compose.minio.yaml": OF_IMAGE,
  "deploy/Dockerfile": OF_IMAGE,
  "deploy/compose.yaml": OF_IMAGE,
  "deploy/kubernetes/statefulset.yaml": OF_IMAGE,
  "tests/deno.lock": OF_LINK,
  "tests/adapters/differential/ai6.lock": OF_LINK,
};

if (import.meta.main) {
  for (const [path, place] of Object.entries(COPIES)) {
    const text = (await readProjectFile(path)).replace(place, manifest.version);
    await Deno.writeTextFile(new URL(`../../${path}`, import.meta.url), text);
  }
}
