// The board's state and its reducer.

/** A line through `points`, which are x, y, x, y and so on. */
export type Stroke = { id: string; color: string; points: number[] };
/** The removal of the strokes with these ids. */
export type Erasure = { id: string; erases: string[] };
/** A message of the stream. */
export type Edit = Stroke | Erasure;
/** The id of every edit, in order, with its stroke if that is visible. */
export type Board = Map<string, Stroke | null>;

/** Increase this if `apply()` or `Board` changes, so that old checkpoints are ignored. */
export const VERSION = 2;

/** Changes the board by one edit. Returns false for a repeated edit, or any other message. */
export function apply(board: Board, edit: Edit): boolean {
  if (typeof edit?.id !== "string" || board.has(edit.id)) return false;
  if (isStroke(edit)) board.set(edit.id, edit);
  else if (Array.isArray(edit.erases)) {
    for (const id of edit.erases) if (board.has(id)) board.set(id, null);
    board.set(edit.id, null);
  } else return false;
  return true;
}

/** Any program can send anything to the stream. */
export function isStroke(value: unknown): value is Stroke {
  const { color, points } = Object(value);
  return typeof color === "string" && Array.isArray(points) && points.every(Number.isFinite);
}
