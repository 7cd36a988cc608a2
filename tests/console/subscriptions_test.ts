/** What the console says about subscriptions whose workers fail. */

import assert from "node:assert/strict";
import { consoleTest, createStream, longConsoleTest, openConsole, PHONE, send } from "./console.ts";

const JSON_TYPE = { "content-type": "application/json" };

/** A receiver of webhooks. Until it is repaired, it answers 401 to everything. */
function receiver() {
  const state = { isRepaired: false };
  const { addr, shutdown } = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    async (request) => {
      await request.body?.cancel();
      return state.isRepaired ? Response.json({ done: true }) : new Response(null, { status: 401 });
    },
  );
  const url = `http://127.0.0.1:${addr.port}/`;
  return { state, url, [Symbol.asyncDispose]: shutdown };
}

async function subscribe(url: string, id: string, settings: object): Promise<void> {
  const body = JSON.stringify({ type: "webhook", concurrency: 3, ...settings });
  const path = `${url}/v1/stream/__ds/subscriptions/${id}`;
  await send(path, { method: "PUT", headers: JSON_TYPE, body });
}

consoleTest(
  "operators see why workers fail, and retry events that were given up",
  async (server) => {
    await using webhook = receiver();
    const { url, adminUrl } = server;
    const settings = { pattern: "orders/*", webhook: { url: webhook.url } };
    await subscribe(url, "mailer", settings);
    const failures = { dead_letter_stream: "failures/printer", max_attempts: 1 };
    await subscribe(url, "printer", { ...settings, ...failures });
    await createStream(url, "orders/1", "application/json", '[{"n":1}]');
    await using opened = await openConsole(adminUrl, "#/cluster");
    const { page, press, see } = opened;
    await page.getByRole("link", { name: "Streams work, but subscriptions fail." }).click();
    const row = (name: string) => page.getByRole("row", { name });
    await row("mailer").getByText("Failing: the receiver responded with status 401").waitFor();
    assert.equal(await page.getByText("Everything works").count(), 0);

    await row("mailer").click();
    await see("Waiting since");
    await press("Done");

    await row("printer").getByText("1 event dead-lettered").waitFor();
    await row("printer").click();
    await see("orders/1: the receiver responded with status 401");
    webhook.state.isRepaired = true;
    await press("Retry events");
    await press("Retry");
    await see("Workers get 1 event again.");
    await press("Done");
    // The longer a webhook has failed, the later is its next attempt: up to a minute.
    await page.getByText("Everything works.").first().waitFor({ timeout: 90_000 });

    webhook.state.isRepaired = false;
    await createStream(url, "orders/2", "application/json", '[{"n":2}]');
    await row("printer").getByText("1 event dead-lettered").waitFor();
    await row("printer").click();
    await see("Resolved");
    await press("Discard event");
    await press("Discard");
    await see("Discarded");
  },
);

longConsoleTest(
  "on a phone, the list has the names of subscriptions",
  async ({ url, adminUrl }) => {
    await subscribe(url, "narrow", { type: "pull-wake", pattern: "none/*", wake_stream: "none" });
    const options = { ...PHONE, viewport: { width: 360, height: 780 } };
    await using opened = await openConsole(adminUrl, "#/subscriptions", options);
    const cell = opened.page.getByRole("gridcell", { name: "narrow" });
    await cell.waitFor();
    const { x = 0, width = 0 } = await cell.boundingBox() ?? {};
    assert.ok(x >= 0 && width > 100, `${width} px`);
  },
);
