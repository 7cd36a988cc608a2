/**
 * How much more time than its fair share an owner of work can use, and still be served in
 * round-robin order.
 */
const TOLERANCE_MS = 20;
/**
 * Work is shared fairly at this many levels of a stream's path: the bucket, and the first
 * folders below it.
 */
const FOLDERS_MAX = 3;

/**
 * The path that work is charged to, from the bucket down. No owner is a prefix of another.
 */
export type Owner = readonly string[];

/**
 * Returns the owner of a stream's work: its bucket, its folders and its name. The writer isn't
 * known, but permissions follow paths, so users can only add streams to their own bucket or folder.
 */
export function ownerOf(key: string): Owner {
  const owner = key.split("/", FOLDERS_MAX + 1);
  owner[owner.length - 1] = `/${key}`;
  return owner;
}

/** A running item. */
export interface Turn<Item> {
  readonly item: Item;
  /** Call this once, with how long the work has taken. */
  end(ms: number): void;
}

/** A node in the tree of paths that work is charged to: a bucket, a folder or a stream. */
class Branch<Item> {
  /** The child branches, in round-robin order. */
  readonly children = new Map<string, Branch<Item>>();
  readonly items = new Set<Item>();
  waiting = 0;
  running = 0;
  /**
   * The work time that this branch has used. The queue compares it with the fair share, which
   * is the parent's `shareMs`.
   */
  usedMs = 0;
  /** The work time that each child branch would have used if all had got equal shares. */
  shareMs = 0;

  get isIdle(): boolean {
    return this.waiting === 0 && this.running === 0;
  }
}

/**
 * A queue for a shared resource. Buckets get equal time, and so do the folders of a bucket and the
 * streams of a folder, however many items each has (hierarchical fair queuing).
 */
export class FairQueue<Item> {
  readonly #root = new Branch<Item>();
  readonly #runningMax: readonly number[];

  /**
   * @param runningMax how many items can run at once at each level of the tree: in total, per
   * bucket, per folder, and so on. The last limit also applies to all deeper levels.
   */
  constructor(runningMax: readonly number[] = [Infinity]) {
    this.#runningMax = runningMax;
  }

  /** Number of items that wait. */
  get size(): number {
    return this.#root.waiting;
  }

  /** Whether nothing waits or runs. */
  get isIdle(): boolean {
    return this.#root.isIdle;
  }

  add(owner: Owner, item: Item): void {
    const branches = this.#branchesOf(owner);
    for (const branch of branches) branch.waiting++;
    branches.at(-1)?.items.add(item);
  }

  /** Removes an item if it still waits. */
  delete(owner: Owner, item: Item): void {
    const branches = this.#branchesOf(owner);
    if (branches.at(-1)?.items.delete(item)) { for (const branch of branches) branch.waiting--; }
    this.#settle(owner, branches, 0);
  }

  /** Returns the item that `take()` would dequeue. */
  peek(): Item | undefined {
    return this.#find(this.#root, 0, () => true)?.item;
  }

  /** Dequeues the next item and marks it as running. Returns undefined if none is eligible. */
  take(accepts: (item: Item) => boolean = () => true): Turn<Item> | undefined {
    const found = this.#find(this.#root, 0, accepts);
    if (found === undefined) return undefined;
    const { item, owner } = found;
    const branches = this.#branchesOf(owner);
    branches.at(-1)?.items.delete(item);
    for (const [depth, branch] of branches.entries()) {
      branch.waiting--;
      branch.running++;
      const name = owner[depth], child = branches[depth + 1];
      if (name === undefined || child === undefined) continue;
      branch.children.delete(name);
      branch.children.set(name, child);
    }
    const end = (ms: number): void => {
      for (const branch of branches) branch.running--;
      this.#settle(owner, branches, ms);
    };
    return { item, end };
  }

  /**
   * Finds the next item to run. It comes from the first child branch that hasn't exceeded its
   * share of time, or else from the child that has used the least time.
   */
  #find(
    branch: Branch<Item>,
    depth: number,
    accepts: (item: Item) => boolean,
  ): { item: Item; owner: string[] } | undefined {
    const runningMax = this.#runningMax[depth] ?? this.#runningMax.at(-1) ?? Infinity;
    if (branch.waiting === 0 || branch.running >= runningMax) return undefined;
    for (const item of branch.items) if (accepts(item)) return { item, owner: [] };
    let best: { item: Item; owner: string[] } | undefined, leastMs = Infinity;
    for (const [name, child] of branch.children) {
      const isAhead = child.usedMs > branch.shareMs + TOLERANCE_MS;
      if (child.isIdle && !isAhead) branch.children.delete(name);
      const found = child.usedMs < leastMs ? this.#find(child, depth + 1, accepts) : undefined;
      if (found === undefined) continue;
      found.owner.unshift(name);
      if (!isAhead) return found;
      [best, leastMs] = [found, child.usedMs];
    }
    return best;
  }

  /**
   * Adds `ms` to the time that an owner has used, and removes idle branches. A branch that has
   * exceeded its share is kept while others have work, so that its usage isn't forgotten.
   */
  #settle(owner: Owner, branches: readonly Branch<Item>[], ms: number): void {
    for (const [depth, branch] of branches.entries()) {
      const name = owner[depth], child = branches[depth + 1];
      if (name === undefined || child === undefined) return;
      child.usedMs = Math.max(child.usedMs, branch.shareMs) + ms;
      branch.shareMs += ms / Math.max(1, branch.children.size);
      const isAhead = child.usedMs > branch.shareMs + TOLERANCE_MS;
      if (branch.isIdle) branch.children.clear();
      else if (child.isIdle && !isAhead) branch.children.delete(name);
    }
  }

  /** Returns the branches along an owner's path: the root, and one for each segment. */
  #branchesOf(owner: Owner): Branch<Item>[] {
    let branch = this.#root;
    const branches = [branch];
    for (const name of owner) {
      const child = branch.children.get(name) ?? new Branch<Item>();
      branch.children.set(name, child);
      branches.push(child);
      branch = child;
    }
    return branches;
  }
}
