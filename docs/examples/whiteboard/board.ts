// The board's state and its reducer.

/** A line through `points`, which are x, y, x, y and so on. */
export type Stroke = { id: string; color: string; points: number[] };
/** A message of the stream: a stroke, or the removal of strokes. */
export type Edit = Stroke | { id: string; erases: string[] };
/** The id of every edit, in order, with its stroke if that is visible. */
export type Board = Map<string, Stroke | null>;

/** Increase this if `apply()` or `Board` changes, so that old checkpoints are ignored. */
export const VERSION = 1;

/** Changes the board by one edit. */
export function apply(board: Board, edit: Edit): void {
  board.set(edit.id, "points" in edit ? edit : null);
  if ("erases" in edit) edit.erases.forEach((id) => board.has(id) && board.set(id, null));
}
