/**
 * Reads from the messages of older releases what newer ones send as fields. The wording here is that
 * of those releases, so it stays when the server's messages change.
 *
 * @module
 */

import type { FormationProblem } from "../protocol/mod.ts";

const UNFORMED = /^.*has not formed yet: /;
const BACKUP = /--recover latest to begin with the backup of (.*?)(?:, or |$)/;

/** Why a cluster has not formed, from the message of a `not_ready` that has no field `formation`. */
export function formationProblemIn(message: string): FormationProblem {
  const reason = message.replace(UNFORMED, "");
  return { reason, backup: BACKUP.exec(reason)?.[1] };
}
