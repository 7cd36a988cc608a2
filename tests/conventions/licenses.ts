/**
 * Prints the packages that a server contains, with their licences: `deno task licenses`.
 *
 * @module
 */

import anser from "anser/package.json" with { type: "json" };
import preact from "preact/package.json" with { type: "json" };
import uplot from "uplot/package.json" with { type: "json" };
import lock from "../../package-lock.json" with { type: "json" };

/** A package that is shipped. */
export interface Dependency {
  readonly name: string;
  readonly version: string;
  /** An SPDX expression. */
  readonly license: string | undefined;
}

/** The packages of the server, including indirect ones, and those in the console's page. */
export function dependencies(): Dependency[] {
  const ofServer = Object.entries(lock.packages).flatMap(([path, locked]) => {
    // The project's own packages are only linked, and have no version here.
    if (path === "" || !("version" in locked)) return [];
    const { version, license } = locked;
    return { name: path.replace(/^.*node_modules\//, ""), version, license };
  });
  const ofConsole = [anser, preact, uplot].map(({ name, version, license }) => ({
    name,
    version,
    license,
  }));
  return [...ofServer, ...ofConsole].sort((one, other) => one.name < other.name ? -1 : 1);
}

if (import.meta.main) {
  for (const { name, version, license } of dependencies()) {
    console.log([name, version, license].join("\t"));
  }
}
