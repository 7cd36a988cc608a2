/** Runs the relay of `docs/proxy.md` with a mock of OpenAI's API, and uses its page in Chromium. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { freePorts } from "../cluster/ports.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { eventually, pause } from "../http/expect.ts";
import { example, MANUAL_URL } from "../logins/login.ts";
import { ExampleShell } from "./example_shell.ts";

const GUIDE = "docs/proxy.md";
const WAIT_MS_MAX = 60_000;
const TOKEN = "the-token-of-the-backend";
const LOGIN =
  `export const userOf = (request: Request) => request.headers.get("cookie")?.slice(5);\n`;

/** An answer that continues when the test says so. */
interface Call {
  readonly events: ReadableStreamDefaultController<string>;
  isStopped: boolean;
}

class Model implements AsyncDisposable {
  readonly calls: Call[] = [];
  isRefusing = false;
  readonly #closing = new AbortController();
  readonly #server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {}, signal: this.#closing.signal },
    () => this.#answer(),
  );
  readonly url = `http://127.0.0.1:${this.#server.addr.port}`;

  get last(): Call {
    return this.calls.at(-1) ?? assert.fail("the model was called");
  }

  say(content: string): void {
    this.last.events.enqueue(`data: ${JSON.stringify({ choices: [{ delta: { content } }] })}\n\n`);
  }

  finish(): void {
    this.last.events.enqueue("data: [DONE]\n\n");
    this.last.events.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#server.finished;
  }

  #answer(): Response {
    if (this.isRefusing) return Response.json({ error: { message: "no" } }, { status: 400 });
    let call: Call;
    const body = new ReadableStream<string>({
      start: (events) => void this.calls.push(call = { events, isStopped: false }),
      cancel: () => void (call.isStopped = true),
    });
    this.say(`Answer ${this.calls.length}:`);
    const headers = { "content-type": "text/event-stream" };
    return new Response(body.pipeThrough(new TextEncoderStream()), { headers });
  }
}

Deno.test("the relay of the proxy guide", browserOptions, async (test) => {
  const [port = 0, nodePort = 0] = freePorts(2);
  const url = `http://127.0.0.1:${port}`, ursulaUrl = `http://127.0.0.1:${nodePort}`;
  await using model = new Model();
  await using shell = await ExampleShell.open(ursulaUrl);
  const run = async (commands: string) => {
    const { code, stderr } = await shell.run(commands, WAIT_MS_MAX);
    assert.equal(code, 0, stderr);
  };
  const sha256 = createHash("sha256").update(TOKEN).digest("hex"), upstreams = [`${model.url}/*`];
  const entry = { name: "backend", sha256, scopes: ["write"], buckets: [], upstreams };
  const files = {
    "relay.ts": (await example("relay.ts", GUIDE)).replace(MANUAL_URL, ursulaUrl)
      .replace("port: 8000", `port: ${port}`),
    "index.html": await example("index.html", GUIDE),
    "login.ts": LOGIN,
    "auth.json": `${JSON.stringify({ tokens: [entry] })}\n`,
  };
  for (const [name, code] of Object.entries(files)) await run(`cat >${name} <<'END'\n${code}END\n`);
  const waitFor = "curl -sf --retry 50 --retry-delay 1 --retry-all-errors";
  const startRelay = `OPENAI_BASE_URL=${model.url} OPENAI_API_KEY=none BACKEND_TOKEN=${TOKEN} \\
    node relay.ts & RELAY=$!\n${waitFor} ${url}`;
  await run(`ursula --listen 127.0.0.1:${nodePort} --core-count 1 --auth-file auth.json \\
    --proxy-allow '${model.url}/*' &\n${startRelay}\n${waitFor} ${ursulaUrl}/readyz`);

  await using browser = await launchBrowser();
  const page = await browser.newPage();
  page.setDefaultTimeout(WAIT_MS_MAX);
  const logIn = () => page.context().addCookies([{ name: "user", value: "kim", url }]);
  const click = (name: string) => page.getByRole("button", { name }).click();
  const shows = (text: string) => page.getByText(text, { exact: true }).waitFor();
  const send = async (user: string, method: string, path: string) => {
    const headers = { cookie: `user=${user}` };
    const response = await fetch(`${url}/answers${path}`, { method, headers });
    return [response.status, await response.text()];
  };
  const key = () => new URL(page.url()).hash.slice(1);
  await page.goto(url);
  await page.getByLabel("Question").fill("What is an ursula?");

  await test.step("a question that the backend or the model refuses can be retried", async () => {
    await click("Ask");
    await shows("Please log in.");
    await logIn();
    model.isRefusing = true;
    await click("Try again");
    await shows("The request has failed.");
    model.isRefusing = false;
    await click("Try again");
    await shows("Answer 1:");
  });

  await test.step("a reload doesn't stop the model", async () => {
    await page.reload();
    await shows("Answer 1:");
    // A wrong stop has time to arrive.
    await pause(1_000);
    assert.equal(model.last.isStopped, false);
    model.say(" a");
    await shows("Answer 1: a");
  });

  await test.step("another user can neither read nor stop the answer", async () => {
    assert.deepEqual(await send("lee", "GET", `/${key()}`), [404, "Not found."]);
    assert.deepEqual(await send("lee", "POST", `/${key()}/stop`), [404, "Not found."]);
  });

  await test.step("the answer continues after a crash of the backend", async () => {
    await run(`kill -KILL $RELAY; wait $RELAY || true\n${startRelay}`);
    await click("Try again");
    model.say(" bear");
    model.finish();
    await shows("Answer 1: a bear");
    assert.deepEqual(await send("kim", "GET", `/${key()}`), [200, "Answer 1: a bear"]);
    assert.equal(model.calls.length, 1);
  });

  await test.step("Stop stops the model, and the answer stays as it was", async () => {
    await page.getByLabel("Question").fill("And then?");
    await click("Ask");
    await shows("Answer 2:");
    await click("Stop");
    await eventually(() => model.last.isStopped, "the model stops", WAIT_MS_MAX);
    assert.deepEqual(await send("kim", "GET", `/${key()}`), [200, "Answer 2:"]);
  });

  await test.step("an answer that is stopped before its start is empty", async () => {
    const [, early] = await send("kim", "POST", "");
    assert.deepEqual(await send("kim", "POST", `/${early}/stop`), [204, ""]);
    assert.deepEqual(await send("kim", "GET", `/${early}`), [200, ""]);
    assert.equal(model.calls.length, 2);
  });

  await test.step("an answer that breaks off doesn't look complete", async () => {
    await click("Ask");
    await shows("Answer 3:");
    model.last.events.error(new Error("the mock breaks off, as the test has asked"));
    await page.getByRole("button", { name: "Try again" }).waitFor();
    await assert.rejects(send("kim", "GET", `/${key()}`));
  });
});
