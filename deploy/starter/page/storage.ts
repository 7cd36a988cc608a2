// `localStorage`, which can be full or blocked. What it refuses is kept until the page is closed.

const unsaved = new Map<string, string>();
const changes = new EventTarget();
addEventListener("storage", () => changes.dispatchEvent(new Event("change")));

export function read(key: string): string | undefined {
  try {
    return unsaved.get(key) ?? localStorage.getItem(key) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Without a value, this removes the key. */
export function write(key: string, value: string | undefined): void {
  unsaved.delete(key);
  try {
    if (value === undefined) localStorage.removeItem(key);
    else localStorage.setItem(key, value);
  } catch {
    if (value !== undefined) unsaved.set(key, value);
  }
  changes.dispatchEvent(new Event("change"));
}

export function keysWith(prefix: string): string[] {
  const keys = new Set(unsaved.keys());
  try {
    for (const key of Object.keys(localStorage)) keys.add(key);
  } catch {
    // It is blocked.
  }
  return [...keys].filter((key) => key.startsWith(prefix)).sort();
}

/** Calls the listener after each write, in any tab. */
export function onWrite(listener: () => void): () => void {
  changes.addEventListener("change", listener);
  return () => changes.removeEventListener("change", listener);
}
