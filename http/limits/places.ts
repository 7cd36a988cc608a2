/** The reserve, as a part of the usual places. */
const RESERVE_PART = 1 / 4;
/** A sender can take places of the reserve while it has less than this part of those that are free. */
const FREE_PART = 1 / 8;

/**
 * Whether a sender gets one more of the places that all share. Anybody can take the usual places, even
 * all of them. Beyond these, there is a reserve for senders that have few, so one can't lock out the
 * others.
 *
 * @param own how many the sender has
 * @param taken how many all have together
 */
export function hasPlace(own: number, taken: number, usual: number): boolean {
  return taken < usual || own < (usual * (1 + RESERVE_PART) - taken) * FREE_PART;
}
