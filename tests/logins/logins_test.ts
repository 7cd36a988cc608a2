/** Apps without a token route: real identity providers, Chromium, and three nodes with two shards. */

import { decodeProtectedHeader } from "jose";
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { parseJsonc } from "../../protocol/mod.ts";
import { Cluster } from "../cluster/cluster.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { startBetterAuth } from "./better_auth.ts";
import { example, type Login, TOKEN_SECONDS } from "./login.ts";
import { startOidcProvider } from "./oidc_provider.ts";

const WAIT_MS_MAX = 120_000;

/** A user's tab. */
class Tab {
  readonly page: Page;
  id = "";
  /** The key of each request's token. */
  readonly keys: (string | undefined)[] = [];

  constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(WAIT_MS_MAX);
    page.on("request", (request) => {
      const token = request.headers().authorization?.replace("Bearer ", "");
      if (token !== undefined) this.keys.push(decodeProtectedHeader(token).kid);
    });
  }

  /** Runs the body of an async function with the stream of this name. Errors become their code. */
  with(name: string, body: string): Promise<unknown> {
    const stream = `ursula.stream(${JSON.stringify(name)})`;
    return this.page.evaluate(`(async (stream) => { ${body} })(${stream})
      .catch((error) => error.code ?? String(error))`);
  }

  read(name: string): Promise<unknown> {
    return this.with(name, "return (await stream.last(10)).messages");
  }

  /** Waits until the tab has a token for which a read fails with this code. */
  async untilReadFails(name: string, expected: string): Promise<void> {
    const hasIt = async () => await this.read(name) === expected;
    await eventually(hasIt, `a read of ${name} fails with ${expected}`, WAIT_MS_MAX);
  }
}

Deno.test("users of a real login only reach their own folders", browserOptions, async (test) => {
  await using betterAuth = await startBetterAuth();
  await using oidcProvider = await startOidcProvider();
  const logins = { "Better Auth": betterAuth, "oidc-provider": oidcProvider };
  const { issuers: [entry] } = parseJsonc(await example("auth")) as { issuers: object[] };
  const issuers = Object.values(logins)
    .map((login) => ({ ...entry, ...login.entry, clock_tolerance: "1s" }));
  const path = await Deno.makeTempFile();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(path));
  await Deno.writeTextFile(path, JSON.stringify({ issuers }));
  await using cluster = await Cluster.prepare({ cores: 2, groups: 4, args: ["--auth-file", path] });
  for (const node of cluster.nodes) await node.launch();
  const nodes = cluster.nodes.map(({ url }) => url);
  const isReady = (url: string) =>
    fetch(`${url}/readyz`, { method: "HEAD" }).then(({ ok }) => ok, () => false);
  for (const url of nodes) await eventually(() => isReady(url), "the node is ready", WAIT_MS_MAX);
  await using browser = await launchBrowser();
  for (const [name, login] of Object.entries(logins)) {
    if (!await test.step(name, () => useApp(browser, login, nodes))) {
      console.log(await cluster.logs());
    }
  }
});

async function useApp(browser: Browser, login: Login, nodes: string[]): Promise<void> {
  const [kim, lee] = [new Tab(await browser.newPage()), new Tab(await browser.newPage())];
  kim.id = await login.signIn(kim.page, "kim", nodes);
  lee.id = await login.signIn(lee.page, "lee", nodes.toReversed());
  const org = await login.organize([kim.id, lee.id]);
  const notes = `users/${kim.id}/notes`;
  const chat = `orgs/${org}/chat`;
  await kim.with(notes, `await stream.create(); await stream.append("private")`);
  assert.deepEqual(await kim.read(notes), ["private"]);
  for (const call of ["last(1)", "create()", `append("x")`, "delete()"]) {
    assert.equal(await lee.with(notes, `await stream.${call}`), "forbidden", call);
  }
  assert.equal(await kim.with(`users/${kim.id}`, "await stream.create()"), "forbidden");
  const listing = `Array.fromAsync(ursula.bucket("users").streams(), ({ name }) => name)`;
  assert.deepEqual(await kim.page.evaluate(listing), [notes]);
  assert.deepEqual(await lee.page.evaluate(listing), []);
  assert.equal(await kim.with("orgs/other/chat", "await stream.create()"), "forbidden");

  for (const tab of [kim, lee]) await tab.untilReadFails(chat, "stream_not_found");
  await streamAcrossRotation(login, kim, lee, chat);
  assert.equal(await lee.with(chat, "await stream.close()"), "forbidden");

  await login.removeMember(lee.id);
  await lee.untilReadFails(chat, "forbidden");
  await kim.page.evaluate("signOut()");
  assert.equal(await kim.read(notes), "unauthorized");
  await Promise.all([kim.page.close(), lee.page.close()]);
}

/** One tab streams an answer and the other follows it, until both have tokens of a new key. */
async function streamAcrossRotation(login: Login, writer: Tab, reader: Tab, name: string) {
  await writer.with(name, "await stream.create()");
  const beganMs = performance.now();
  const issued = login.issued;
  const oldKey = writer.keys.at(-1);
  const reading = reader.with(
    name,
    `globalThis.words = [];
    for await (const word of stream.open()) {
      if (word === "end") return words;
      words.push(word);
    }`,
  );
  const writing = writer.with(
    name,
    `let count = 0;
    await stream.append(async function* () {
      while (!globalThis.isDone) yield await new Promise((done) => setTimeout(done, 50, count++));
    }());
    await stream.append("end");
    return count`,
  );
  const failure = Promise.race([reading, writing]).then((why) =>
    assert.fail(`ended early: ${why}`)
  );
  const until = (condition: string) =>
    Promise.race([reader.page.waitForFunction(condition), failure]);
  await until("globalThis.words?.length >= 10");
  await login.rotate();
  const hasNewKey = ({ keys }: Tab) => keys.at(-1) !== oldKey;
  for (const tab of [writer, reader]) {
    const isRotated = () => Promise.race([failure, hasNewKey(tab)]);
    await eventually(isRotated, "the tab sends a token of the new key", WAIT_MS_MAX);
  }
  await until(`words.length >= ${await reader.page.evaluate("words.length + 10")}`);
  await writer.page.evaluate("globalThis.isDone = true");
  const count = await writing;
  assert.ok(typeof count === "number", `the writer has failed with ${count}`);
  assert.deepEqual(await reading, Array.from({ length: count }, (_, at) => at));
  // Each tab fetches about one token per lifetime, however many requests it sends.
  const lifetimes = Math.ceil((performance.now() - beganMs) / 1000 / TOKEN_SECONDS);
  assert.ok(login.issued - issued <= 2 * 3 * lifetimes, `${login.issued - issued} tokens`);
}
