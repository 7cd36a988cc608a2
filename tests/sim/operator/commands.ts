/**
 * What the operator does. A new command is one row.
 *
 * @module
 */

import { ADMIN_PATHS } from "../../../protocol/mod.ts";
import { oneOf } from "../plan.ts";
import { lookAround, rotateBackups, useAndRemove } from "./chores.ts";
import { copy, restore, resumeCopy } from "./copies.ts";
import { restartEmpty } from "./faults.ts";
import { putBackOldCopy } from "./old_copy.ts";
import type { Operator, Step } from "./operator.ts";
import { bootRemoved, join, moveColdStorage, removeNode, upgrade } from "./procedures.ts";
import { joinedMachines, recoverJoined } from "./recover_joined.ts";
import { recover } from "./recoveries.ts";
import { changeSecret } from "./secret.ts";

const MACHINES_MAX = 6;

const hasSeveral = ({ nodes }: Operator) => nodes.length > 1;
const emptyNodes = ({ checks }: Operator) => checks.members.emptyNodes();
const hasDisks = ({ site }: Operator) => !site.plan.isMemory;
const hasTable = ({ checks }: Operator) => checks.members.table !== undefined;

/** The option for one group, or `all`, with which the verb means all of them. */
function someGroups(operator: Operator, all: string): string {
  return operator.random.chance(0.6) ? all : ` --group ${operator.anyGroup()}`;
}

/** Sometimes a single node to ask, instead of the manifest. */
function maybeThrough(operator: Operator) {
  return operator.random.chance(0.5) ? operator.anyNode() : undefined;
}

/** The commands, by their names in the trace. */
export const COMMANDS: Readonly<Record<string, Step>> = {
  "status": { weight: 1, run: (operator) => operator.status() },
  "health of a node": {
    weight: 1,
    async run(operator) {
      const askedMs = operator.site.nowMs;
      const body = await operator.request("GET", ADMIN_PATHS.health);
      if (body !== undefined) operator.checks.health.said(JSON.parse(body), askedMs);
    },
  },
  "join": { weight: 3, when: ({ site }) => site.inService.length < MACHINES_MAX, run: join },
  "join a small cluster": { weight: 20, when: ({ site }) => site.inService.length < 3, run: join },
  "join as a reader": {
    weight: 1.5,
    when: ({ site }) => site.inService.length < MACHINES_MAX,
    run: (operator) => join(operator, { role: "reader" }),
  },
  "remove-node": { weight: 2, when: hasTable, run: removeNode },
  "remove-node --undo": {
    weight: 0.5,
    when: hasTable,
    run: (operator) => operator.ctl(`remove-node --undo --node ${operator.typed()}`),
  },
  "boot a removed machine": {
    weight: 3,
    when: ({ site }) => site.retired.size > 0 && !site.isRecovered,
    run: bootRemoved,
  },
  "replace-node": {
    weight: 12,
    when: (operator) => emptyNodes(operator).length > 0,
    run: (operator) =>
      operator.ctl(
        `replace-node --node ${operator.typed(oneOf(operator.random, emptyNodes(operator)))}`,
      ),
  },
  "replace a disk": {
    weight: 5,
    when: hasSeveral,
    async run(operator) {
      const machine = operator.anyNode();
      if (await restartEmpty(operator, machine)) {
        await operator.ctl(`replace-node --node ${operator.typed(machine)}`);
      }
    },
  },
  "replace-node of any node": {
    weight: 0.5,
    run: (operator) => operator.ctl(`replace-node --node ${operator.typed()}`),
  },
  "set-voters": {
    weight: 2,
    when: hasSeveral,
    run: (operator) =>
      operator.ctl(`set-voters --voters ${operator.someIds()}${someGroups(operator, "")}`),
  },
  "add-learner": {
    weight: 0.5,
    when: hasSeveral,
    run: (operator) =>
      operator.ctl(`add-learner --node ${operator.typed()}${someGroups(operator, " --all")}`),
  },
  "replicas": {
    weight: 1.5,
    run: (operator) =>
      operator.ctl(`replicas ${oneOf(operator.random, [2, 3, 3, 4, 5])}`, maybeThrough(operator)),
  },
  "transfer": {
    weight: 0.5,
    when: hasSeveral,
    run: (operator) =>
      operator.ctl(`transfer --node ${operator.typed()}${someGroups(operator, " --all")}`),
  },
  "drain": {
    weight: 1,
    when: hasSeveral,
    async run(operator) {
      const id = operator.typed();
      await operator.ctl(`drain --node ${id}`);
      if (operator.random.chance(0.7)) await operator.ctl(`undrain --node ${id}`);
    },
  },
  "restart": { weight: 1, run: (operator) => operator.ctl("restart --restart-cmd {host}") },
  "restart without disks, undisturbed": {
    weight: 3,
    when: (operator) => !hasDisks(operator),
    isProcedure: true,
    run: (operator) => operator.ctl("restart --restart-cmd {host}"),
  },
  "put back an old copy of a disk": {
    weight: 1,
    when: (operator) => hasSeveral(operator) && hasDisks(operator),
    isProcedure: true,
    run: putBackOldCopy,
  },
  "look around": { weight: 2, run: lookAround },
  "append, cat and rm": { weight: 1.5, run: useAndRemove },
  "rotate backups": { weight: 1.5, run: rotateBackups },
  "flush-cold": {
    weight: 1,
    when: ({ site }) => site.options.coldBackend !== "none",
    run: (operator) =>
      operator.ctl(`flush-cold ${operator.writers.map(({ name }) => `/${name}`).join(" ")}`),
  },
  "backup": {
    weight: 0.5,
    run: (operator) =>
      operator.ctl(operator.site.options.coldBackend === "s3" ? "backup" : "backup --to backup"),
  },
  "copy": { weight: 1.5, run: copy },
  "restore": { weight: 1.5, run: restore },
  "resume a copy": { weight: 1, run: resumeCopy },
  "request for voters": {
    weight: 4,
    run: (operator) =>
      operator.request("POST", ADMIN_PATHS.membership(operator.anyGroup(), operator.someIds())),
  },
  "request for a learner": {
    weight: 0.5,
    run: (operator) =>
      operator.request("POST", ADMIN_PATHS.learner(operator.anyGroup(), operator.typed())),
  },
  "request to replace a node": {
    weight: 0.5,
    run: (operator) =>
      operator.request("POST", ADMIN_PATHS.replace(operator.anyGroup(), operator.typed())),
  },
  "request to remove a node": {
    weight: 0.5,
    run: (operator) => operator.request("DELETE", ADMIN_PATHS.node(operator.typed())),
  },
  "upgrade": { weight: 4, when: ({ site }) => site.commandVersion !== undefined, run: upgrade },
  "move cold storage": {
    weight: 0.7,
    when: ({ site: { options, plan } }) =>
      options.coldBackend !== "none" && !options.coldRoot && !plan.isMemory,
    isProcedure: true,
    run: moveColdStorage,
  },
  "change the secret": { weight: 1, when: hasDisks, isProcedure: true, run: changeSecret },
  "recover on new machines": {
    weight: 1.5,
    when: (operator) => hasDisks(operator) && !operator.site.isRecovered,
    isProcedure: true,
    run: recover,
  },
  "recover a cluster that joined": {
    weight: 4,
    when: (operator) =>
      operator.site.options.coldBackend === "s3" && !operator.site.isRecovered &&
      hasDisks(operator) && joinedMachines(operator).length > 1,
    isProcedure: true,
    run: recoverJoined,
  },
};
