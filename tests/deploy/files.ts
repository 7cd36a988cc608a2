/**
 * Parses the files of `deploy/`, and returns everything that affects a node.
 *
 * @module
 */

import assert from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { resolveConfig, type ResolvedConfig } from "../../node/config/resolve.ts";
import { readProjectFile } from "../conventions/source.ts";

/** A parsed YAML document. */
export type Tree = Readonly<Record<string, unknown>>;

/** Returns the text of a file in `deploy/`. */
export function deployFile(name: string): Promise<string> {
  return readProjectFile(`deploy/${name}`);
}

/** Returns the documents of a YAML file in `deploy/`. */
export async function treesOf(name: string): Promise<Tree[]> {
  return parseAllDocuments(await deployFile(name), { merge: true }).map((document) => {
    assert.deepEqual(document.errors, [], name);
    return document.toJS() as Tree;
  });
}

/** Returns the value at a path of keys and indexes, or undefined without one. */
export function at(tree: unknown, ...path: (string | number)[]): unknown {
  let value = tree;
  for (const key of path) {
    if (typeof value !== "object" || value === null) return undefined;
    value = (value as Record<string | number, unknown>)[key];
  }
  return value;
}

/** Returns the configuration of a node with this environment. @throws an error if it isn't valid */
export function configOf(env: Readonly<Record<string, string>>): Promise<ResolvedConfig> {
  return resolveConfig({
    flags: new Map(),
    env,
    readFile: (path) => Promise.reject(new Error(`${path} is not there`)),
    machine: { cores: 2 },
  });
}

/** Returns the environment variables of the image. */
export async function imageEnvironment(): Promise<Record<string, string>> {
  const env: Record<string, string> = {};
  for (const [, name, value] of (await deployFile("Dockerfile")).matchAll(/(URSULA_\w+)=(\S+)/g)) {
    if (name !== undefined && value !== undefined) env[name] = value;
  }
  return env;
}
