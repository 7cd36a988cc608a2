/**
 * Fixed stories in which an operator runs real commands while tabs are open.
 *
 * @module
 */

import assert from "node:assert/strict";
import { ctl } from "../ctl/ctl.ts";
import { eventually } from "../http/expect.ts";
import { RUNNING } from "./model.ts";
import type { Plan } from "./provider.ts";
import { OPERATOR_TOKEN, type Stage } from "./stage.ts";
import { Tab } from "./tab.ts";

/** A user with a tab for chat `a`, and one for chat `b` on another device. */
async function visit(stage: Stage, user: string) {
  const errors: string[] = [];
  const devices = await stage.devicesOf(0);
  await stage.logIn(user, devices);
  const tabs = devices.map((device, at) => Tab.open(device, stage.url, at ? "b" : "a", errors));
  const [a, b] = await Promise.all(tabs) as [Tab, Tab];
  for (const tab of [a, b]) await shows(tab, [], []);

  /** The answer is the question in lower case. A slow one has a second word, which is held back. */
  async function ask(tab: Tab, question: string, kind: Plan["kind"] = "answers"): Promise<void> {
    const words = [question.toLowerCase(), ...kind === "slow" ? ["end"] : []];
    stage.provider.expect(question, [{ kind, words }], () => undefined);
    await tab.enter("Question", question);
  }
  async function leave(): Promise<void> {
    for (const tab of [a, b]) await tab.close();
    assert.deepEqual([...errors, ...stage.provider.problems], []);
  }
  return { a, b, ask, [Symbol.asyncDispose]: leave };
}

/** @param list titles, each followed by its unread count */
async function shows(tab: Tab, lines: string[], list: string[]): Promise<void> {
  const expected = JSON.stringify({ lines, list, notice: "" });
  let shown = "";
  // The page may be reloading.
  const read = () => tab.read().then(JSON.stringify, String);
  await eventually(async () => (shown = await read()) === expected, expected)
    .catch(() => assert.equal(shown, expected));
}

/** Waits until a tab has marked this many answers of a chat as read. */
function untilRead(stage: Stage, user: string, answers: number): Promise<void> {
  return eventually(async () => {
    const events = (await stage.operator.backUp(user)).get(`users/${user}/list`);
    return Object(events?.at(-1)).answers === answers;
  }, `${answers} answers are read`);
}

async function run(...args: string[]): Promise<void> {
  const env = { URSULA_TOKEN: OPERATOR_TOKEN, URSULA_FROM_TOKEN: OPERATOR_TOKEN };
  const { code, stdout, stderr } = await ctl(args, { env });
  assert.equal(code, 0, stdout + stderr);
}

/** Unread counts stay right when a user's streams are overwritten, deleted and brought back. */
export async function replaceUser(stage: Stage): Promise<void> {
  await using user = await visit(stage, "kim");
  const { a, b, ask } = user;
  const [streams, copy] = [`${stage.serverUrl}/users/kim/`, `${stage.serverUrl}/saved/kim/`];
  await ask(a, "A");
  await shows(a, ["A", "a"], ["A"]);
  await shows(b, [], ["A"]);
  await untilRead(stage, "kim", 1);
  await run("copy", streams, copy);
  await ask(a, "B");
  await untilRead(stage, "kim", 2);

  await run("copy", copy, streams, "--overwrite");
  await shows(a, ["A", "a"], ["A"]);
  await ask(a, "C", "slow");
  await shows(a, ["A", "a", "C", `c ${RUNNING}`], ["A"]);
  await a.goTo("c");
  stage.provider.release("C");
  for (const tab of [a, b]) await shows(tab, [], ["A1"]);

  await stage.operator.remove("kim");
  for (const tab of [a, b]) await shows(tab, [], []);
  await b.page.reload();
  await shows(b, [], []);
  await run("copy", copy, streams);
  for (const tab of [a, b]) await shows(tab, [], ["A"]);

  await stage.operator.remove("kim");
  await shows(b, [], []);
  await ask(b, "D");
  await shows(b, ["D", "d"], ["D"]);
  await shows(a, [], ["D"]);
}

/** Open tabs follow the backend to a standby that lacks the end of an answer. */
export async function switchToStandby(stage: Stage): Promise<void> {
  await using user = await visit(stage, "sam");
  const { a, b, ask } = user;
  await ask(a, "E", "slow");
  await shows(a, ["E", `e ${RUNNING}`], ["E"]);
  await using standby = await stage.startStandby();
  await run("copy", `${stage.serverUrl}/users/sam/`, standby.url);
  stage.provider.release("E");
  await shows(a, ["E", "e end"], ["E"]);

  await stage.endBackend("SIGKILL");
  await stage.startBackend(standby.url);
  // The old server still responds, but doesn't get this question.
  await ask(b, "F");
  await shows(b, ["F", "f"], ["F", "E"]);
  // The other tab only notices that its server is gone.
  await stage.killServer();
  await shows(a, ["E", "e (interrupted)"], ["F", "E"]);
}
