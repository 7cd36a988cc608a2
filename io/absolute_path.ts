import path from "node:path";

/**
 * Resolves a path, with `/` as the separator on every system. Windows accepts that, too, and paths on
 * a `Disk` are joined, split and compared at `/`.
 */
export function absolutePath(given: string, system: typeof path = path): string {
  return system.resolve(given).replaceAll(system.sep, "/");
}
