/** The console's figures mean what their labels say. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import type { SubscriptionList } from "../../protocol/admin/schemas/subscriptions.ts";
import { consoleTest, openConsole, send } from "./console.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

consoleTest("the figures of a single node, its backups and its callers", async ({ adminUrl }) => {
  const report = JSON.parse(await send(`${adminUrl}/__ursula/metrics`));
  report.raft_groups[0].lag = 3;
  Object.assign(report.memory, { state_bytes: 0, full_in_ms: 10_699 * DAY_MS });
  report.backups = { interval_ms: HOUR_MS, last_ms: null, due_ms: null, failing: true };
  await using opened = await openConsole(adminUrl);
  const { page, see } = opened, open = (name: string) => page.getByRole("link", { name }).click();
  const reopen = async (name: string) => {
    await open("Groups");
    await page.getByRole("heading", { name: "Groups" }).waitFor();
    await open(name);
  };
  await page.route("**/metrics", (route) => route.fulfill({ json: report }));
  const error = { code: "cold_unavailable", message: "cold storage is unavailable" };
  await page.route("**/backups", (route) => route.fulfill({ status: 503, json: { error } }));
  await open("Cluster");
  const node = page.getByRole("row").nth(1);
  assert.match(await node.innerText(), /iB metadata budget 0 % full\t/);
  const columns = await page.getByRole("columnheader").allTextContents();
  assert.deepEqual(columns.slice(2, 5), ["Leads", "Shards", "Memory"]);
  assert.equal(await node.locator("th, td").count(), columns.length);
  const lastBackup = page.locator(".figures > div", { hasText: "Last backup" });
  await lastBackup.getByText("Unknown").waitFor();

  report.memory.full_in_ms = 9 * DAY_MS;
  report.backups.last_ms = Date.now() - 2 * HOUR_MS;
  await reopen("Cluster");
  await see("full in 9 days");
  await lastBackup.getByText("2 h ago").waitFor();
  await lastBackup.getByText("Backups can't be listed").waitFor();

  const backups = [{ id: "a", at: new Date().toISOString(), streams: 7, bytes: 3174, kept: true }];
  await page.route("**/backups", (route) => route.fulfill({ json: { backups } }));
  await open("Storage");
  const table = page.getByRole("table").filter({ hasText: "Kept" });
  assert.match(await table.innerText(), /Streams\tExtra space\tKept\n.*\t7\t3\.1 KiB\t/);
  await see("Backups share the messages in cold storage with the cluster");

  await open("Callers");
  await page.getByRole("columnheader", { name: "Live reads" }).waitFor();
});

consoleTest("a subscription without events is idle, and has no lease", async (server) => {
  const { url, adminUrl } = server;
  const subscription = new Ursula(url).subscription("packer");
  await subscription.create({ pattern: "orders/*" });
  const path = "/__ursula/subscriptions";
  const list: SubscriptionList = JSON.parse(await send(adminUrl + path));
  const at = (ms: number) => new Date(Date.now() + ms).toISOString();
  const subscriptions = [
    { id: "done", state: "waking", streams_pending: 0, lease_until: at(HOUR_MS) },
    { id: "called", state: "waking", streams_pending: 1, lease_until: at(-HOUR_MS) },
    { id: "busy", state: "working", streams_pending: 1, lease_until: at(HOUR_MS) },
  ].map((fields) => ({ ...list.subscriptions[0], next_attempt_at: at(-HOUR_MS), ...fields }));
  await using opened = await openConsole(adminUrl);
  const { page, press } = opened;
  await page.route(adminUrl + path, (route) => route.fulfill({ json: { subscriptions } }));
  await page.getByRole("link", { name: "Subscriptions", exact: true }).click();
  for (
    const [id, state, times] of [
      ["done", "Idle", []],
      ["called", "Waking", ["Waiting since"]],
      ["busy", "Working", ["Waiting since", "Lease until"]],
    ] as const
  ) {
    const row = page.getByRole("row", { name: id });
    assert.equal(await row.locator(".state").innerText(), state);
    await row.click();
    await page.getByRole("dialog").waitFor();
    const facts = page.getByRole("dialog").locator("dl > div", { hasText: /\d:\d\d:\d\d/ });
    assert.deepEqual(await facts.locator("dt").allTextContents(), times);
    await press("Done");
  }
});
