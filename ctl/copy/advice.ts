/**
 * Advice on repeating a copy or a restore. Each run of `--overwrite` only spares the writes since its
 * own start, so repeating it can discard acknowledged data.
 *
 * @module
 */

/** What decides whether a command can be repeated safely. */
export interface RepeatRisks {
  readonly overwrites: boolean;
  /** Whether the command has said that apps can switch to the target. */
  readonly mayHaveSwitched?: boolean;
}

/** Returns the advice to repeat a command, with a warning if that could discard writes. */
export function repeatAdvice(advice: string, { overwrites, mayHaveSwitched }: RepeatRisks): string {
  if (mayHaveSwitched) {
    const why = overwrites ? ", because --overwrite would discard the writes since then" : "";
    return "everything was copied, but the comparison hasn't confirmed it; if you have switched " +
      `to the target, do not run this again${why}`;
  }
  return overwrites
    ? `${advice}, but without --overwrite if the target has got writes that you want to keep`
    : advice;
}
