/**
 * Walks with fixed steps. A random walk accepts any wait or refusal, so these say when there must be
 * one, and when there must be none. See `steps.ts` for the notation.
 *
 * @module
 */

const DELETED = "add first, standby: copy all, standby: run -> first, standby: delete input";
const RECREATED = `${DELETED}, standby: add other, standby: run -> first other`;
const WAIT = "jobs of /jobs/a .* wait";

/** By name. A step without an expected outcome has to succeed. */
export const FIXED_WALKS: Record<string, string> = {
  "either half is restored across recoveries without a wait": `
    add first, backup early, add lost, backup late
    recover early, add diverged, run -> first diverged, backup diverged
    add open, backup again, recover again, run -> first diverged open
    restore input early --overwrite, add next, run -> first diverged open next
    restore input late --overwrite, run -> first diverged open next lost
    recover late, restore output diverged --overwrite
    add waiting, run -> first diverged lost waiting`,

  "a position at the cut of a recovery survives an idle recovery": `
    add first, backup early, add ours, backup late
    recover early middle, add them, run -> first them, backup diverged
    recover late low, run -> first ours
    backup idle, recover idle high, run -> first ours
    restore output diverged --overwrite, run -> first them ours`,

  "a restored input waits only if the position is that of an unrecorded version": `
    add first, run -> first
    delete input, add second, backup saved
    delete input, restore input saved --overwrite, run -> first second
    delete input, restore input saved --overwrite, run -> first second (waits)
    delete input, add third, run -> first second third, run acked -> first second third
    add open, backup open, run acked -> first second third open
    delete input, add n, run acked -> first second third open n
    restore input open --overwrite, run -> first second third open n (waits)
    release, add last, run -> first second third open n last`,

  "an input goes back to open jobs, and a new input needs no record of a deleted one": `
    add first, backup open, run acked -> first, backup done
    delete input, restore input done --overwrite, add second, run acked -> first second
    restore input open --overwrite, add third, run -> first second third
    delete input, backup deleted, pause, recover deleted, delete output
    add new, restore output deleted --overwrite, run -> first second third new`,

  "a standby's results return by every route, until both inputs have new jobs": `
    add a, standby: copy all, standby: run -> a, add ours, copy output, run -> a ours
    add b, standby: copy all, standby: run -> a ours b, add c, copy all, run -> a ours b c
    add d, standby: copy all, standby: run -> a ours b c d, add e
    standby: backup saved, restore output saved --overwrite, run -> a ours b c d e
    add f, standby: copy all, standby: run -> a ours b c d e f, add g
    standby: add diverged, copy all -> refused: both sides have got messages
    run -> a ours b c d e f g`,

  "results are refused if the standby has deleted an input that came back before": `
    add a, standby: copy all, standby: run -> a, add ours
    standby: backup saved, restore output saved --overwrite, run -> a ours
    add b, standby: copy all, standby: run -> a ours b, add c, copy all, run -> a ours b c
    add d, standby: copy all, standby: run -> a ours b c d, add e, standby: delete input
    copy all --dry-run -> refused: open jobs could run twice
    copy all -> refused: open jobs could run twice
    copy output --dry-run -> refused: open jobs could run twice
    copy output -> refused: open jobs could run twice
    run -> a ours b c d e`,

  "--overwrite only takes the results of a deleted input if it replaces that input, too": `
    add a, standby: copy all, standby: run -> a, add ours
    standby: backup saved, restore output saved --overwrite, run -> a ours
    add b, standby: copy all, standby: run -> a ours b, add c, copy all, run -> a ours b c
    add d, standby: copy all, standby: run -> a ours b c d, add e, standby: delete input
    copy output --overwrite -> refused: open jobs could run twice
    copy all --overwrite, add f, run -> a ours b c d f`,

  "open jobs wait if the standby has deleted the input, and its output returns": `
    ${DELETED}, copy output -> ok: ${WAIT}
    run -> first (waits), release, add last, run -> first last`,

  "open jobs wait if the standby has deleted the input, and everything returns": `
    ${DELETED}, copy all -> refused: ${WAIT}
    run -> first (waits), release, add last, run -> first last`,

  "open jobs wait if the standby has recreated the input, and its output returns": `
    ${RECREATED}, copy output -> ok: ${WAIT}
    run -> first other (waits), release, add last, run -> first other last`,

  "open jobs wait if the standby has recreated the input, and everything returns": `
    ${RECREATED}, copy all -> refused: ${WAIT}
    run -> first other (waits), release, add last, run -> first other last`,

  "either half comes from a twin whose job ends after, at or before ours": `
    add first, backup early, recover early low, add them, run -> first them, backup twin
    close input, backup closed, recover twin low, backup later
    ${halvesFrom("later", "us")}
    ${halvesFrom("later", "ours")}
    ${halvesFrom("closed", "longer")}`,

  "a twin's output is refused, unless its input comes too": `
    add first, backup early, recover early low, add them, run -> first them, backup twin
    standby: copy all, standby: backup third, recover early low
    restore output twin --overwrite -> refused: can have the same offsets
    add ours, restore output twin --overwrite -> refused: can have the same offsets
    run -> first ours, delete input, delete output
    restore input twin --overwrite, restore output twin --overwrite
    add last, run -> first them last
    recover early low, add mine, run -> first mine
    restore output twin --overwrite -> refused: can have the same offsets
    restore output third --overwrite -> refused: can have the same offsets
    restore input third --overwrite, run -> first mine them
    recover early low, add own1, run -> first own1
    restore input twin --overwrite, restore output twin --overwrite
    add next, run -> first them next`,

  "jobs wait if a twin's half arrives and one of the inputs is deleted": `
    add first, backup early, recover early low, add them, run -> first them, backup twin
    delete input, backup alone
    recover early low, add ours, run -> first ours
    delete input, restore input twin --overwrite, run -> first ours (waits)
    recover early low, add us, run -> first us
    restore output alone --overwrite, run -> first them (waits)
    release, add last, run -> first them last`,

  "jobs wait if a position without an id fits two recorded twins": `
    backup empty, recover empty low, add them, run 0.7.0 -> them
    backup twin, recover twin low, backup later
    recover empty low, add ours, run 0.7.0 -> ours
    restore input later --overwrite, run -> ours (waits), release, add last, run -> ours last
    recover empty low, add mine, run 0.7.0 -> mine
    restore output later --overwrite, run -> them (waits), release, add next, run -> them next`,

  "a standby repairs a lower, equal or higher recovery, but never merges with it": `
    add first, backup early, recover early middle, add them, add more, run -> first them more
    standby: copy all, standby: backup standby
    ${["low", "middle", "high"].map(meetingWith).join("\n")}`,

  "ignoring the warning about a hidden input repeats a job, as documented": `
    standby: copy all, standby: add a, standby: backup saved
    restore input saved --overwrite, run -> a
    standby: copy output --overwrite --token results -> ok: may not manage its input
    standby: run -> a a (hidden input)`,

  "a twin's position without an id skips a job, as documented": `
    backup empty, recover empty low, add them, run 0.7.0 -> them, delete input, backup alone
    recover empty low, add ours, restore output alone --overwrite, run -> them (twins)`,
};

/**
 * Faults of the product outside the documented limits: each repeats the job `a` without a warning.
 * Random walks that reach one fail. Once it is fixed, move its row to {@linkcode FIXED_WALKS}.
 */
export const KNOWN_REPEATS: Record<string, string> = {
  "an output goes back and forth between diverged inputs": `
    standby: copy all, standby: add a, add b, standby: run
    copy output, run, standby: copy output, standby: run`,

  "a recovered cluster gets the output from a backup, and then the input from the standby": `
    standby: copy all, backup early, standby: add a, copy all, run, backup late
    recover early, restore output late --overwrite, copy input, run`,

  "a restored output gets results of a diverged input before its own input returns": `
    backup early, add a, run, backup late, recover early, add b
    restore output late --overwrite, run, restore input late --overwrite, run`,
};

/** Restores the input, and then the output, each into a new twin that has run a job of this length. */
function halvesFrom(folder: string, job: string): string {
  const other = job.toUpperCase();
  return `
    recover early low, add ${job}, run -> first ${job}
    restore input ${folder} --overwrite, run -> first ${job} them
    recover early low, add ${other}, run -> first ${other}
    restore output ${folder} --overwrite, run -> first them ${other}
    add after_${job}, run -> first them ${other} after_${job}`;
}

/** Lets the standby meet an untouched recovery at this level, and then one with its own job. */
function meetingWith(level: string): string {
  const [ours, next, last] = ["our", "nxt", "lst"].map((job) => job + level[0]);
  return `
    recover early ${level}, copy all, add ${level}, run -> first them more ${level}
    recover early ${level}, add ${ours}
    copy input -> refused: both sides have got
    restore input standby -> refused: both sides have got
    list -> first ${ours}, add ${next}, add ${last}
    standby: copy input -> refused: doesn't have|has lost
    standby: list -> first them more`;
}
