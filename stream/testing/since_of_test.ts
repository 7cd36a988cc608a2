/**
 * Which commands the logs of each command version can contain. Random histories need this to test
 * the old rules of replay.
 *
 * @module
 */

import { carriesObject, versionFor } from "../codec/codec.ts";
import { type Command, COMMANDS } from "../commands.ts";
import { isDraft } from "../copies/drafts.ts";
import { COMPACTING_FOLD } from "../folds/folds.ts";

/** Command versions, newest first, each with the number of the first command that it introduced. */
const FIRST_OF_VERSION = [
  [16, 55],
  [14, 53],
  [12, 50],
  [11, 48],
  [6, 40],
  [5, 39],
  [4, 34],
  [3, 20],
] as const;

/** Returns the lowest command version at which a log can contain this command. */
export function sinceOf(command: Command): number {
  const { number } = COMMANDS[command.type];
  const [ofKind = 1] = FIRST_OF_VERSION.find(([, first]) => number >= first) ?? [];
  return Math.max(ofKind, sinceOfFields(command), versionFor(command));
}

function sinceOfFields(command: Command): number {
  if (carriesObject(command)) return 24;
  switch (command.type) {
    case "checkpoint":
    case "drop_checkpoint":
      return 24;
    case "fail_fold":
      return command.memoryMib === undefined ? 1 : 19;
    case "copy_step":
      return command.isExtension ? 17 : 1;
    case "repack":
      return command.isContinued ? 17 : 1;
    case "create":
      if (isDraft(command.key)) return 16;
      if (command.replaces) return 7;
      break;
    case "intend_bucket":
    case "set_bucket":
      if (command.policy !== undefined) return 16;
      break;
    case "subscribe":
      if ((command.copy ?? command.adopts) !== undefined) return 16;
      break;
    case "append":
      if ((command.later ?? command.isQuiet) !== undefined) return 12;
      return command.input === undefined ? 1 : 6;
    case "fold":
    case "fold_bucket":
      if (command.settings?.decimalStrings) return 24;
      if ("isHarmless" in command && command.isHarmless) return 23;
      return command.settings?.fold === COMPACTING_FOLD ? 9 : 1;
    case "ack":
      if (command.turn !== undefined || command.next === true) return 8;
      return command.begun ? 7 : 1;
  }
  const isNewIn6 = ("parallel" in command && command.parallel !== undefined) ||
    ("retention" in command && command.retention !== undefined) ||
    ("past" in command && command.past !== undefined);
  return isNewIn6 ? 6 : 1;
}
