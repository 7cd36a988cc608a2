/** Runs the commands and files of `docs/login.md`, and uses the app in Chromium. */

import { Ursula } from "@ursula/client";
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { freePorts } from "../cluster/ports.ts";
import { readProjectFile } from "../conventions/source.ts";
import { ExampleShell } from "../docs/example_shell.ts";
import { blocksOf } from "../docs/page.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { example, MANUAL_URL } from "./login.ts";

const GUIDE = "docs/login.md";
const WAIT_MS_MAX = 60_000;
const PASSWORD = "a long password";

/** The running app. */
interface App {
  readonly url: string;
  readonly ursulaUrl: string;
  /** A client with the backend's token. */
  readonly backend: Ursula;
  /** Runs commands of the guide in its shell, and returns their output. */
  run(commands: string): Promise<string>;
  /** Stops both servers, and starts them as the guide says. */
  restart(): Promise<void>;
}

async function startGuide(shell: ExampleShell, port: number, nodePort: number): Promise<App> {
  const url = `http://127.0.0.1:${port}`;
  const ursulaUrl = `http://127.0.0.1:${nodePort}`;
  const flags = `--listen 127.0.0.1:${nodePort} --core-count 1`;
  const run = async (commands: string) => {
    const local = commands.replaceAll("http://127.0.0.1:8000", url)
      .replaceAll(MANUAL_URL, ursulaUrl)
      .replace("port: 8000", `port: ${port}`)
      .replace(/^ursula /m, `ursula ${flags} `);
    const { code, stdout, stderr } = await shell.run(local, WAIT_MS_MAX);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const save = (name: string, code: string) => run(`cat >${name} <<'END'\n${code}END\n`);
  for (const name of ["store.ts", "auth.ts", "server.ts", "page.tsx"]) {
    await save(name, await example(name, GUIDE));
  }
  for (const name of ["model.ts", "index.html"]) {
    await save(name, await example(name, "docs/answers.md"));
  }
  await save("login.ts", await example("browser"));
  const blocks = blocksOf(await readProjectFile(GUIDE)).filter(({ language }) => language === "sh");
  for (const { code } of blocks) await run(code);
  const startBackend = `node --env-file=.env server.ts &
    curl -s --retry 30 --retry-delay 1 --retry-connrefused ${url}`;
  await run("deno bundle --quiet --platform browser --output page.js page.tsx");
  await run(startBackend);
  const restart = async () => {
    await run("for job in $(jobs -p); do kill -KILL $job; wait $job || true; done");
    await run(blocks.find(({ code }) => /^ursula /m.test(code))?.code ?? "false");
    await run(startBackend);
  };
  const token = (await run("sed -n 's/^BACKEND_TOKEN=//p' .env")).trim();
  return { url, ursulaUrl, backend: new Ursula(ursulaUrl, { token }), run, restart };
}

/** A user with a browser of their own. */
class User {
  readonly page: Page;
  readonly #app: App;
  id = "";

  constructor(page: Page, app: App) {
    this.page = page;
    this.#app = app;
    page.setDefaultTimeout(WAIT_MS_MAX);
    page.on("dialog", (dialog) => dialog.accept());
  }

  static async signUp(browser: Browser, app: App, name: string): Promise<User> {
    const user = new User(await (await browser.newContext()).newPage(), app);
    await user.page.goto(app.url);
    await user.signUp(name);
    return user;
  }

  async signUp(name: string): Promise<void> {
    await this.page.getByLabel("Email").fill(`${name}@example.com`);
    await this.page.getByLabel("Password").fill(PASSWORD);
    await this.click("Sign up");
    await this.page.getByLabel("Question").waitFor();
    this.id = (await this.json("auth/get-session")).user.id;
  }

  click(name: string): Promise<void> {
    return this.page.getByRole("button", { name }).click();
  }

  call(method: string, path: string, data?: object) {
    const { url } = this.#app;
    return this.page.request.fetch(`${url}/api/${path}`, {
      method,
      data,
      headers: { origin: url },
    });
  }

  async json(path: string, data?: object) {
    const response = await this.call(data ? "POST" : "GET", path, data);
    assert.ok(response.ok(), await response.text());
    return await response.json();
  }

  async chats(): Promise<string[]> {
    return (await this.json("chats")).chats.map(({ name }: { name: string }) => name);
  }

  async client(): Promise<Ursula> {
    return new Ursula(this.#app.ursulaUrl, { token: (await this.json("auth/token")).token });
  }

  async send(text: string): Promise<void> {
    await this.page.getByLabel("Question").fill(text);
    await this.page.keyboard.press("Enter");
  }

  /** Returns the body of the page's request, while the answer is running. */
  async ask(text: string): Promise<object> {
    const request = this.page.waitForRequest("**/api/chat");
    await this.send(text);
    await this.page.getByText("1 2 3").waitFor();
    return (await request).postDataJSON();
  }
}

Deno.test("the chat with a login works as its guide says", browserOptions, async (test) => {
  const [port = 0, nodePort = 0] = freePorts(2);
  await using shell = await ExampleShell.open(`http://127.0.0.1:${nodePort}`);
  const app = await startGuide(shell, port, nodePort);
  await using browser = await launchBrowser();
  const kim = await User.signUp(browser, app, "kim");
  const lee = await User.signUp(browser, app, "lee");
  const bucket = app.backend.bucket("chats");
  const stored = () => Array.fromAsync(bucket.streams(), ({ name }) => name);
  const forbidden = { code: "forbidden" };

  await test.step("the list is empty at first, and has a chat once during its answer", async () => {
    assert.deepEqual(await kim.chats(), []);
    await kim.ask("A secret");
    assert.equal((await stored()).length, 2);
    assert.deepEqual(await kim.chats(), (await stored()).slice(0, 1));
    assert.deepEqual(await lee.chats(), []);
  });
  const [secret = ""] = await kim.chats();

  await test.step("browsers write nothing, and read no private chat of others", async () => {
    const own = await kim.client();
    for (const name of [`chats/${kim.id}`, `chats/${kim.id}/private/new`, `users/${kim.id}/a`]) {
      await assert.rejects(own.stream(name).create(), forbidden);
    }
    await assert.rejects(own.stream(secret).append("forged"), forbidden);
    await assert.rejects((await lee.client()).stream(secret).last(1), forbidden);
    assert.equal((await lee.call("DELETE", secret)).status(), 404);
  });

  await test.step("members read a shared chat, in which only its owner asks", async () => {
    const { id: organizationId } = await kim.json("auth/organization/create", {
      name: "Acme",
      slug: "acme",
    });
    const invited = { organizationId, email: "lee@example.com", role: "member" };
    const { id: invitationId } = await kim.json("auth/organization/invite-member", invited);
    await lee.json("auth/organization/accept-invitation", { invitationId });
    await kim.page.reload();
    await kim.click("New chat: Acme");
    const question = await kim.ask("For the team");
    const shared = (await kim.chats()).filter((name) => name !== secret);
    assert.equal(shared.length, 1);
    assert.deepEqual(await lee.chats(), shared);
    await lee.page.reload();
    await lee.page.locator("nav button").click();
    await lee.page.getByText("For the team").waitFor();
    await lee.page.getByText("1 2 3").waitFor();
    assert.equal((await lee.call("POST", "chat", question)).status(), 403);
    await assert.rejects((await lee.client()).stream(secret).last(1), forbidden);
  });

  await test.step("a user with a full quota can ask again after deleting a chat", async () => {
    assert.equal((await bucket.usage(lee.id)).quota, 100 * 2 ** 20);
    const large = app.backend.stream(`chats/${lee.id}/private/large`);
    await large.create();
    await large.append("x".repeat(50_000));
    await bucket.setQuota(lee.id, 40_000);
    await lee.click("New chat: Acme");
    const refusal = lee.page.waitForResponse("**/api/chat");
    await lee.send("Too much");
    assert.equal((await refusal).status(), 507);
    assert.equal((await lee.call("DELETE", large.name)).status(), 204);
    const isFree = async () => (await bucket.usage(lee.id)).bytes < 40_000;
    await eventually(isFree, "the space is free", WAIT_MS_MAX);
    await lee.click("Try again");
    await lee.page.getByText("1 2 3").waitFor();
    await lee.click("New chat: private");
    await lee.ask("Mine");
  });

  await test.step("a second tab follows the session to the next user", async () => {
    const other = new User(await lee.page.context().newPage(), app);
    await other.page.goto(app.url);
    await other.page.locator("nav button").first().click();
    await other.page.locator("form p").first().waitFor();
    await lee.click("Log out");
    await other.page.getByLabel("Email").waitFor();
    await lee.signUp("sam");
    await eventually(
      async () => {
        await other.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
        return await other.page.getByLabel("Question").isVisible();
      },
      "the other tab shows the new user",
      WAIT_MS_MAX,
    );
    await other.ask("As Sam");
    assert.equal(await other.page.locator("output").textContent(), "");
  });

  await test.step("an unsent first question survives a reload", async () => {
    await kim.click("New chat: private");
    await kim.page.route("**/api/chat", (route) => route.abort());
    const request = kim.page.waitForRequest("**/api/chat");
    await kim.send("Still there");
    await request;
    await kim.page.reload();
    await kim.page.getByText("Still there").waitFor();
    await kim.page.unroute("**/api/chat");
    await kim.page.getByText("1 2 3").waitFor();
  });

  await test.step("deleting an account leaves nothing, also of running answers", async () => {
    await kim.click("New chat: private");
    const question = await kim.ask("The last one");
    const others = (await stored()).filter((name) => !name.includes(kim.id));
    await kim.json("auth/organization/create", { name: "Alone", slug: "alone" });
    const { id: organizationId } = await lee.json("auth/organization/create", {
      name: "Other",
      slug: "other",
    });
    const invited = { organizationId, email: "kim@example.com", role: "member" };
    await lee.json("auth/organization/invite-member", invited);
    await kim.page.getByLabel("Confirm with your password").fill(PASSWORD);
    await kim.click("Delete account");
    await kim.page.getByLabel("Email").waitFor();
    assert.equal((await kim.call("POST", "chat", question)).status(), 401);
    // The answers have time to notice, and to write whatever they would.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    assert.deepEqual(await stored(), others);
    assert.deepEqual(await lee.json("auth/organization/list-invitations"), []);
    const isFree = async (slug: string) =>
      (await lee.call("POST", "auth/organization/check-slug", { slug })).ok();
    assert.deepEqual([await isFree("alone"), await isFree("acme")], [true, false]);
  });

  await test.step("after a second start, users get tokens that read their chats", async () => {
    await app.restart();
    const [chat = ""] = await lee.chats();
    assert.ok((await (await lee.client()).stream(chat).last(1)).messages.length > 0);
  });

  await test.step("the guide's command deletes the folder of a user", async () => {
    const [, command] = /`([^`]*ursulactl rm [^`]*)`/.exec(await readProjectFile(GUIDE)) ?? [];
    await app.run(`${command?.replace("USER", lee.id).replace(/\s+/g, " ")} --yes`);
    assert.deepEqual(await lee.chats(), []);
  });
});
