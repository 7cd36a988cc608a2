/**
 * Changes the cluster secret as `ursulactl change secret` says, with typos and skipped rounds.
 *
 * @module
 */

import type { ConfigInput } from "../../../node/mod.ts";
import { SECRET } from "../node_setup.ts";
import { oneOf } from "../plan.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";
import type { Operator } from "./operator.ts";

type Secrets = Pick<ConfigInput, "clusterSecret" | "clusterSecretNext" | "clusterSecretPrevious">;

/** The output of `ursulactl change secret --json`. */
interface Advice {
  readonly state: string;
  readonly action: string | null;
  readonly restart: readonly number[];
  readonly blocked: boolean;
}

const MISTAKES_MAX = 2;
/** Three rounds, and a few more for each mistake. */
const STEPS_MAX = 15;
const START_MS = 12_000;
/** After this time, each node has tried to connect to the others. */
const TRIED_MS = 3_000;

/** What a tired operator sets instead. */
const MISTAKES: readonly ((right: Secrets, fresh: string) => Secrets)[] = [
  (right) =>
    right.clusterSecretNext === undefined
      ? { ...right, clusterSecret: `${right.clusterSecret} typo` }
      : { ...right, clusterSecretNext: `${right.clusterSecretNext} typo` },
  // It skips a round.
  (right, fresh) => right.clusterSecretNext === undefined ? only(fresh) : switched(right),
  // It mixes up the two secrets.
  ({ clusterSecret, clusterSecretNext, clusterSecretPrevious }) =>
    clusterSecretPrevious === undefined
      ? { ...only(clusterSecret), clusterSecretNext: clusterSecretNext && clusterSecret }
      : { ...only(clusterSecretPrevious), clusterSecretPrevious: clusterSecret },
];

/** Following the advice must never lock a node out, and must end with one new secret on all. */
export async function changeSecret(operator: Operator): Promise<void> {
  const { site, random, nodes } = operator;
  const old = secretsOf(operator.anyNode()).clusterSecret;
  const fresh = `the secret of ${Math.round(site.nowMs)}`;
  for (let [steps, mistakes] = [0, 0];; steps++) {
    const advice = await ask(operator);
    const secrets = secretsOf(operator.anyNode());
    if (advice.state.startsWith("no change") && secrets.clusterSecret !== old) {
      site.options = { ...site.options, ...secrets };
      return;
    }
    if (steps === STEPS_MAX || advice.action === null) {
      throw new Violation("advice", `change secret says: ${JSON.stringify(advice)}`);
    }
    const named = namedBy(advice, nodes, fresh);
    const errs = !advice.blocked && mistakes < MISTAKES_MAX && random.chance(0.4);
    const unlucky = errs ? oneOf(random, named) : undefined;
    for (const machine of named) {
      const right = follow(advice.action, secretsOf(machine), fresh, nodes);
      const typed = machine === unlucky ? oneOf(random, MISTAKES)(right, fresh) : right;
      await restartWith(operator, machine, typed);
      if (!advice.blocked && !errs && isLockedOut(nodes)) {
        throw new Violation("advice", `a node is locked out after: ${advice.action}`);
      }
      if (machine === unlucky) mistakes++;
      // Sometimes it asks again in the middle of a round.
      if (machine === unlucky && random.chance(0.5)) break;
    }
  }
}

/** Asks for the next step, and checks that a node that is locked out is called that. */
async function ask(operator: Operator): Promise<Advice> {
  await operator.site.pause(TRIED_MS);
  const { stdout, stderr } = await operator.ctl("change secret --json");
  if (stdout === "") throw new Violation("advice", `change secret fails: ${stderr}`);
  const advice: Advice = JSON.parse(stdout);
  const { sentence = "" } = await operator.status() ?? {};
  for (const said of [advice.state, sentence]) {
    if (/locked out, because the cluster secret/.test(said) === isLockedOut(operator.nodes)) {
      continue;
    }
    const secrets = JSON.stringify(operator.nodes.map(secretsOf));
    throw new Violation("health", `"${said}", but the nodes have ${secrets}`);
  }
  return advice;
}

/** The machines whose secrets the operator has to change. */
function namedBy({ action, restart }: Advice, nodes: readonly SimNode[], fresh: string): SimNode[] {
  const among = (ids: readonly number[]) => nodes.filter(({ nodeId = 0 }) => ids.includes(nodeId));
  const [, others] = /if that is done already, set it on (.*) instead/.exec(action ?? "") ?? [];
  const isDone = among(restart).every(({ options }) => options.clusterSecretNext === fresh);
  return among(isDone && others?.match(/\d+/g)?.map(Number) || restart);
}

/** The secrets of a node after an action. */
function follow(
  action: string,
  before: Secrets,
  fresh: string,
  nodes: readonly SimNode[],
): Secrets {
  const model = nodes.find(({ nodeId }) => action.endsWith(`as on node ${nodeId}`));
  if (model !== undefined) return secretsOf(model);
  if (action.startsWith("remove")) return only(before.clusterSecret);
  if (action.includes("NEXT to the new secret")) return { ...before, clusterSecretNext: fresh };
  return switched(before);
}

async function restartWith(operator: Operator, machine: SimNode, secrets: Secrets): Promise<void> {
  const { site } = operator;
  machine.options = { ...machine.options, ...secrets };
  await site.restart(machine);
  await site.until(() => site.isUp(machine), START_MS);
}

function isLockedOut(nodes: readonly SimNode[]): boolean {
  const all = nodes.map(secretsOf);
  return all.some(({ clusterSecret = SECRET }) =>
    all.some((other) => !Object.values(other).includes(clusterSecret))
  );
}

function secretsOf({ options }: SimNode): Secrets {
  const { clusterSecret = SECRET, clusterSecretNext, clusterSecretPrevious } = options;
  return { clusterSecret, clusterSecretNext, clusterSecretPrevious };
}

function only(clusterSecret: Secrets["clusterSecret"]): Secrets {
  return { clusterSecret, clusterSecretNext: undefined, clusterSecretPrevious: undefined };
}

/** The second round: the next secret is used, and the old one still accepted. */
function switched({ clusterSecret, clusterSecretNext }: Secrets): Secrets {
  return { ...only(clusterSecretNext), clusterSecretPrevious: clusterSecret };
}
