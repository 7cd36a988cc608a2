/** Limits of folds. @module */

/** Maximum size of a fold's state. */
export const STATE_BYTES_MAX = 16 * 1024 * 1024;

/** Maximum time to fold one message. */
export const MESSAGE_MS = 1_000;
/**
 * Built-in folds get proportionally more time for a message above this size. Modules don't, because
 * one that loops would keep other folds waiting for that long.
 */
export const MESSAGE_BYTES = 2 * 1024 * 1024;

/** Maximum size of a WebAssembly module. */
export const MODULE_BYTES_MAX = 4 * 1024 * 1024;
/** Maximum memory of a module: 128 MiB in pages of 64 KiB. */
export const MEMORY_PAGES_MAX = 2048;
/** Maximum number of elements in a module's table. */
export const TABLE_ELEMENTS_MAX = 65_536;
