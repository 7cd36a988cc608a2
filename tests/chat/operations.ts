/// <reference lib="dom" />
/**
 * Fixed stories. In most, an operator runs real commands while tabs are open.
 *
 * @module
 */

import assert from "node:assert/strict";
import { freePorts } from "../cluster/ports.ts";
import { ctl } from "../ctl/ctl.ts";
import { eventually } from "../http/expect.ts";
import { PENDING, QUEUED, RUNNING } from "./model.ts";
import type { Plan } from "./provider.ts";
import type { Stage } from "./stage.ts";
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
  const expected = JSON.stringify({ lines, omitted: [], list, notice: "" });
  let shown = "";
  // The page may be reloading.
  const read = () => tab.read().then(JSON.stringify, String);
  await eventually(async () => (shown = await read()) === expected, expected)
    .catch(() => assert.equal(shown, expected));
}

/** Waits until a tab has marked this many answers of a chat as read. */
function untilRead(stage: Stage, user: string, answers: number): Promise<true> {
  return eventually(async () => {
    const events = (await stage.operator.backUp(user)).get(`users/${user}/list`);
    return Object(events?.at(-1)).answers === answers;
  }, `${answers} answers are read`);
}

function command({ operatorToken }: Stage, ...args: string[]) {
  return ctl(args, { env: { URSULA_TOKEN: operatorToken, URSULA_FROM_TOKEN: operatorToken } });
}

async function run(stage: Stage, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await command(stage, ...args);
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
  await run(stage, "copy", streams, copy);
  await ask(a, "B");
  await untilRead(stage, "kim", 2);

  await run(stage, "copy", copy, streams, "--overwrite");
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
  await run(stage, "copy", copy, streams);
  for (const tab of [a, b]) await shows(tab, [], ["A"]);

  await stage.operator.remove("kim");
  await shows(b, [], []);
  await ask(b, "D");
  await shows(b, ["D", "d"], ["D"]);
  await shows(a, [], ["D"]);
}

/** Questions between a deletion and a restore block no chat, and no chat is hidden afterwards. */
export async function askBeforeRestore(stage: Stage): Promise<void> {
  await using user = await visit(stage, "lee");
  const { a, b, ask } = user;
  const url = ["--url", stage.serverUrl];
  const backup = `${stage.folder}/backup`;
  const restore = ["restore", "/users/lee/", "--from", backup, "--yes", ...url];
  await ask(a, "G");
  await shows(a, ["G", "g"], ["G"]);
  await untilRead(stage, "lee", 1);
  const old = await a.noteChat();
  await b.goTo(old);
  await shows(b, ["G", "g"], ["G"]);
  await run(stage, "backup", "--to", backup, ...url);

  // One tab sees the deletion, and the other asks before it does.
  await b.device.setOffline(true);
  await b.enter("Question", "Late");
  await run(stage, "rm", "/users/lee/", "--yes", ...url);
  await shows(a, [], []);
  await ask(a, "H");
  await shows(a, ["H", "h"], ["H"]);
  assert.notEqual(await a.noteChat(), old);
  await b.device.setOffline(false);
  const refusal = b.page.getByText("This chat has been deleted.");
  await eventually(async () => await refusal.count() === 1, "the question is refused");
  await b.press("Dismiss");
  await b.page.reload();
  await shows(b, [], ["H"]);
  await ask(b, "I");
  await shows(b, ["I", "i"], ["I", "H"]);
  assert.notEqual(await b.noteChat(), old);

  const { code, stdout } = await command(stage, ...restore);
  assert.equal(code, 1);
  assert.deepEqual(stdout.match(/^\/.*: .*/gm), ["/users/lee/list: another stream has this name"]);
  await a.page.reload();
  await b.goTo(old);
  await shows(b, ["G", "g"], ["G", "I", "H"]);

  await run(stage, ...restore, "--overwrite");
  await shows(b, ["G", "g"], ["G"]);
  await a.page.reload();
  await eventually(async () => (await b.read()).list.sort().join() === "G,H,I", "all are listed");

  // The list remembers that the user has deleted this chat.
  await b.page.evaluate((id: string) => fetch(`/api/chats/${id}`, { method: "DELETE" }), old);
  await eventually(async () => (await b.read()).list.length === 2, "it is deleted");
  await run(stage, "restore", `/users/lee/chats/${old}`, "--from", backup, "--yes", ...url);
  await a.page.reload();
  await eventually(async () => (await b.read()).list[0] === "G", "it is listed again");
}

/** What is typed right after a click belongs to the chat that the click opens. */
export async function typeAtOnce(stage: Stage): Promise<void> {
  await using user = await visit(stage, "max");
  const { a, ask } = user;
  await ask(a, "J");
  await shows(a, ["J", "j"], ["J"]);
  for (const selector of ["nav button", "nav button", "nav a", "header .quiet"]) {
    const text = await a.page.evaluate(async (selector: string) => {
      globalThis.confirm = () => true;
      const moved = new Promise((resolve) => addEventListener("hashchange", resolve));
      document.querySelector<HTMLElement>(selector)?.click();
      await Promise.resolve();
      document.execCommand("insertText", false, "typed");
      await moved;
      await new Promise((resolve) => setTimeout(resolve, 100));
      return document.querySelector("textarea")?.value;
    }, selector);
    assert.equal(text, "typed", `after a click on ${selector}`);
    // The next new chat would show this draft.
    await a.page.evaluate(() => {
      document.execCommand("selectAll");
      document.execCommand("delete");
    });
  }
  await shows(a, [], []);
}

/** Waiting messages are marked, and neither a deploy nor a closed tab loses or cuts off any. */
export async function deployWithQueue(stage: Stage): Promise<void> {
  await using user = await visit(stage, "jo");
  const { a, b, ask } = user;
  const running = ["K", `k ${RUNNING}`];
  await ask(a, "K", "slow");
  await shows(a, running, ["K"]);
  const id = await a.noteChat();
  await a.device.setOffline(true);
  await ask(a, "L");
  await eventually(async () => (await a.read()).lines[2] === `L ${PENDING}`, "L is pending");
  await a.device.setOffline(false);
  await shows(a, [...running, `L ${QUEUED}`], ["K"]);
  await stage.operator.remind(`users/jo/chats/${id}`, "tea");
  await shows(a, [...running, `L ${QUEUED}`, `tea ${QUEUED}`], ["K"]);
  assert.equal(await a.page.getByText("Regenerate").count(), 0);
  await a.page.goto(`${stage.url}/blank`);

  const untilExit = await stage.retireBackend();
  await stage.startBackend();
  stage.provider.release("K");
  await shows(b, [], ["K2"]);
  await untilExit();
  await b.goTo(id);
  await shows(b, ["K", "k end", "L", "l", "tea"], ["K"]);
}

/** Refused questions stay beside later ones, even if they were to create their chat. */
export async function askWithoutSpace(stage: Stage): Promise<void> {
  await using user = await visit(stage, "uma");
  const { a, ask } = user;
  const refused = (...lines: string[]) =>
    eventually(async () => {
      const shown = await a.read();
      const isSending = await a.page.locator("[role=log][aria-busy=true]").count() > 0;
      return !isSending && String(shown.lines) === String(lines);
    }, `the page shows ${lines}`);
  await stage.operator.setQuota("uma", 1);
  await ask(a, "M");
  await refused(`M ${PENDING}`);
  await stage.operator.setQuota("uma", 1_000_000);
  await ask(a, "N");
  await refused("N", "n", `M ${PENDING}`);
  await a.press("Try again");
  await shows(a, ["N", "n", "M", "m"], ["N"]);
}

/** A logout leaves no unsent question in any tab of the browser. */
export async function logOutWithUnsent(stage: Stage): Promise<void> {
  await using user = await visit(stage, "pat");
  const away = await Tab.open(user.a.device, stage.url, "d", []);
  const tabs = [user.a, await Tab.open(user.a.device, stage.url, "c", []), away];
  const saved = ({ page }: Tab) => page.evaluate(() => JSON.stringify(sessionStorage));
  await using stack = new AsyncDisposableStack();
  for (const tab of tabs.slice(1)) stack.defer(() => tab.close());
  for (const tab of tabs) await shows(tab, [], []);
  for (const tab of tabs) {
    await tab.page.route("**/api/chat", (route) => route.abort());
    stack.defer(() => tab.page.unrouteAll());
    await tab.enter("Question", "Secret");
    await eventually(async () => (await saved(tab)).includes("Secret"), "the question is kept");
  }
  // This tab misses the broadcast, like one that is reloading.
  await away.page.goto(`${stage.url}/blank`);
  await user.a.press("Log out");
  for (const tab of tabs) {
    if (tab === away) await tab.page.goto(stage.url);
    const isOut = () => tab.page.locator(".login").count().then(Boolean, () => false);
    await eventually(isOut, "the tab shows the login");
    assert.doesNotMatch(await saved(tab), /Secret/);
    assert.doesNotMatch(await tab.page.evaluate(() => JSON.stringify(localStorage)), /Secret/);
  }
}

/** A wrong setting is named in one line. Only those that can never work prevent the start. */
export async function mistype(stage: Stage): Promise<void> {
  const [closed] = freePorts(1);
  const cases: [Record<string, string>, RegExp, boolean][] = [
    [{ URSULA_URL: "127.0.0.1:1" }, /^URSULA_URL.*must begin with http:.*\n$/, false],
    [{ URSULA_URL: `http://127.0.0.1:${closed}` }, /^URSULA_URL.*ECONNREFUSED.*\n$/, true],
    [{ URSULA_URL: stage.url }, /^URSULA_URL.*unexpected response.*\n$/, true],
    [{ URSULA_URL: stage.serverUrl, DATA_DIR: "other" }, /^URSULA_URL.*other.auth.json.*\n$/, true],
    [{ QUESTIONS_PER_MINUTE: "many" }, /^QUESTIONS_PER_MINUTE.*number.*\n$/, false],
  ];
  for (const [env, expected, starts] of cases) {
    const { text, hasStarted } = await stage.problemWith(env);
    assert.match(text, expected);
    assert.equal(hasStarted, starts, text);
  }
}

/** Open tabs follow the backend to a standby that lacks the end of an answer. */
export async function switchToStandby(stage: Stage): Promise<void> {
  await using user = await visit(stage, "sam");
  const { a, b, ask } = user;
  await ask(a, "E", "slow");
  await shows(a, ["E", `e ${RUNNING}`], ["E"]);
  await using standby = await stage.startStandby();
  await run(stage, "copy", `${stage.serverUrl}/users/sam/`, standby.url);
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
