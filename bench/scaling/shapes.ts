/** The sizes of the servers that `scaling` measures. @module */

/** So many nodes, each with so many shards or cores. */
export interface Shape {
  readonly nodes: number;
  readonly shards: number;
}

/** The rows of the published table. */
export const SHAPES: readonly Shape[] = [
  ...[1, 3].flatMap((nodes) => [2, 4, 8].map((shards) => ({ nodes, shards }))),
  { nodes: 6, shards: 2 },
];

/** How much of the two real cores a server may fill. The load generator needs the rest. */
const REAL_CORES_MAX = 1.2;

/** How many cores a shape has in all. */
export function threadsOf({ nodes, shards }: Shape): number {
  return nodes * shards;
}

/**
 * Returns how many times slower than a real core each emulated one is. It is as low as possible,
 * because threads that sleep for longer lose more of their caches.
 */
export function slowdownOf(shape: Shape): number {
  return Math.ceil(threadsOf(shape) / REAL_CORES_MAX);
}

/** Such as `3x4`. */
export function nameOf({ nodes, shards }: Shape): string {
  return `${nodes}x${shards}`;
}

/** The reverse of {@linkcode nameOf}. @throws {Error} for any other text */
export function parseShape(text: string): Shape {
  const match = /^([1-9]\d*)x([1-9]\d*)$/.exec(text);
  if (match === null) throw new Error(`a shape is NODESxSHARDS, such as 3x4, not ${text}`);
  return { nodes: Number(match[1]), shards: Number(match[2]) };
}
