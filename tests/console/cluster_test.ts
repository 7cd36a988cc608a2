/** The console for operators. */

import assert from "node:assert/strict";
import { withCluster } from "../cluster/cluster_case.ts";
import { openPage } from "../http/browser.ts";
import { browserTest, longBrowserTest } from "./browser.ts";
import {
  assertInSight,
  consoleTest,
  createStream,
  longConsoleTest,
  openConsole,
  send,
} from "./console.ts";

browserTest("operators see all nodes, drain one and move a leader", async () => {
  await withCluster({ groups: 4, memory: true }, async (cluster) => {
    const [one, three] = [cluster.node(1), cluster.node(3)];
    await using opened = await openConsole(one.adminUrl);
    const { page, press, see } = opened;
    await page.getByRole("link", { name: "Cluster" }).click();
    const row = (node: number) => page.getByRole("row").nth(node);
    for (const node of [1, 2, 3]) await row(node).getByText("Ready").waitFor();
    await page.locator("canvas").nth(8).waitFor();
    assert.equal(await page.locator("canvas").count(), 9);

    await row(2).getByRole("button", { name: "Drain" }).click();
    await see("Drain node 2?");
    await press("Drain node");
    await row(2).getByText("Drained").waitFor();
    await row(2).getByText("0 of 4").waitFor();

    // Other groups return to their usual leader after 5 seconds. That of this one is drained.
    await page.getByRole("link", { name: "Groups" }).click();
    await page.getByRole("gridcell", { name: /^Node/ }).nth(3).waitFor();
    const to = await row(2).getByText(/^Node [13]$/).innerText() === "Node 1" ? "3" : "1";
    await row(2).click();
    await page.getByLabel("New leader").selectOption(to);
    await press("Move leader");
    await row(2).getByText(`Node ${to}`, { exact: true }).waitFor();
    // If the nodes were slow, the dialog is still there and says that they didn't answer in time.
    await page.keyboard.press("Escape");

    await page.getByRole("link", { name: "Cluster" }).click();
    await row(1).getByRole("button", { name: "Drain" }).click();
    await press("Drain node");
    await row(1).getByText("Drained").waitFor();
    await row(3).getByRole("button", { name: "Drain" }).click();
    await see("No other node can take over its groups");
    await press("Drain node");
    await row(3).getByText("Still leads").waitFor();
    await row(2).getByRole("button", { name: "Undrain" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Undrain" }).click();
    await row(2).getByText("Ready").waitFor();
    await row(3).getByText("Drained").waitFor();

    await page.getByRole("link", { name: "Storage" }).click();
    await row(3).waitFor();
    await three.kill();
    await page.getByRole("link", { name: "Cluster" }).click();
    await row(3).getByText("Down").waitFor();

    await page.setViewportSize({ width: 390, height: 780 });
    await assertInSight(row(1).getByRole("button", { name: "Drain" }));
  });
});

longBrowserTest("a stream isn't live without a quorum", async () => {
  await withCluster({ groups: 1 }, async (cluster) => {
    const { url } = cluster.node(1);
    await createStream(url, "quorum/a", "application/json", "[1]");
    await using opened = await openConsole(url, "#/buckets/quorum/a");
    await opened.page.getByText("Live", { exact: true }).waitFor();
    for (const id of [2, 3]) await cluster.node(id).kill();
    await opened.page.getByText("Waiting", { exact: true }).waitFor();
    await cluster.startAll();
    await opened.page.getByText("Live", { exact: true }).waitFor();
  });
});

consoleTest("a node isn't called drained while it leads groups", async ({ adminUrl }) => {
  await send(`${adminUrl}/__ursula/leadership-shed/maintenance`, { method: "POST" });
  await using opened = await openConsole(adminUrl, "#/cluster");
  await opened.see("Still leads: no other node can take over");
  assert.equal(await opened.page.getByText("Drained", { exact: true }).count(), 0);
});

longConsoleTest("operators see why a subscription doesn't wake its workers", async (server) => {
  const { url, adminUrl } = server;
  await send(`${url}/v1/stream/__ds/subscriptions/shipping`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ type: "pull-wake", pattern: "orders/*", wake_stream: "wakes" }),
  });
  await createStream(url, "orders/1", "application/json", "[1]");
  await using opened = await openConsole(adminUrl, "#/subscriptions");
  const { page, see } = opened;
  await see("Failing");
  await page.getByText("shipping").click();
  await see("the wake stream can't take events");
  await see("orders/1");
  // Streams are available at this address too.
  await page.goto(`${adminUrl}/#/buckets/orders/1`);
  await see("Live");

  await using clients = await openConsole(url);
  await clients.see("orders");
  assert.equal(await clients.page.getByRole("navigation").count(), 0);
});

consoleTest("pages of other origins can't read or change the cluster", async (server) => {
  await using page = await openPage();
  const path = "/__ursula/leadership-shed/maintenance";
  const tried = await page.evaluate(
    `
    const outcomes = [];
    for (const init of [{}, { method: "POST" }, { method: "POST", mode: "no-cors" }]) {
      try {
        await fetch(url, init);
        outcomes.push("answered");
      } catch {
        outcomes.push("refused");
      }
    }
    return outcomes.join();`,
    server.adminUrl + path,
  );
  assert.equal(tried, "refused,refused,refused");
  const { draining } = JSON.parse(await send(`${server.adminUrl}/__ursula/metrics`));
  assert.equal(draining, false);
});
