/** Compares the table of settings in `docs/subscriptions.md` with what client and server do. */

import assert from "node:assert/strict";
import { type RequestOptions, type SubscribeOptions, Ursula } from "../../client/mod.ts";
import { sharedServer } from "../client/server.ts";
import { readProjectFile } from "../conventions/source.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

type Setting = Exclude<keyof SubscribeOptions, keyof RequestOptions>;

/** No webhook is sent, because the streams of these subscriptions get no events. */
const webhook = `${server.url}/unused`;

/** Each setting's name in the HTTP API, another value, and the settings that a change needs. */
const SETTINGS: Record<Setting, { field: string; other: unknown; needs?: SubscribeOptions }> = {
  pattern: { field: "pattern", other: "settings/other/*" },
  streams: { field: "streams", other: ["settings/added"] },
  since: { field: "since", other: "beginning" },
  webhook: { field: "webhook", other: `${webhook}/other`, needs: { webhook } },
  wakeStream: { field: "wake_stream", other: "settings/wakes" },
  concurrency: { field: "concurrency", other: 3 },
  leaseMs: { field: "lease_ttl_ms", other: 7_000 },
  deadLetterStream: { field: "dead_letter_stream", other: "settings/dead" },
  maxAttempts: { field: "max_attempts", other: 2, needs: { deadLetterStream: "settings/dead" } },
};

/** Returns one column of the table, by setting. */
async function column(title: string): Promise<Record<string, string | undefined>> {
  const page = await readProjectFile("docs/subscriptions.md");
  const table = /^\| Setting .*\n(?:\|.*\n)+/m.exec(page)?.[0] ?? "";
  const [head = [], , ...rows] = table.trim().split("\n").map((line) =>
    line.split("|").slice(1, -1).map((cell) => cell.trim().replaceAll("`", ""))
  );
  return Object.fromEntries(rows.map((cells) => [cells[0], cells[head.indexOf(title)]]));
}

const urlOf = (id: string) => `${server.url}/v1/stream/__ds/subscriptions/${id}`;

async function stored(id: string): Promise<Record<string, unknown>> {
  const response = await fetch(urlOf(id));
  assert.equal(response.status, 200);
  return await response.json();
}

/** Creates a subscription, and returns a function that formats a field like the table. */
async function created(id: string, options: SubscribeOptions): Promise<(field: string) => string> {
  await ursula.subscription(id).create(options);
  const json = await stored(id);
  return (field) => {
    const value = json[field];
    return typeof value === "number"
      ? value.toLocaleString("en-US")
      : String(value ?? "") || "none";
  };
}

/** Returns where a subscription starts: at the `beginning`, or `now`, after an earlier event. */
async function startOf(id: string, change?: SubscribeOptions): Promise<string | undefined> {
  const stream = ursula.stream<string>(`settings/${id}`);
  await stream.create();
  await stream.append("beginning");
  const subscription = ursula.subscription(id);
  const options = { pattern: `settings/${id}` };
  await subscription.create(options);
  if (change) await subscription.createOrUpdate({ ...options, ...change });
  await stream.append("now");
  const stop = new AbortController();
  let first: string | undefined;
  await subscription.consume<string>(({ message }) => {
    first ??= message;
    stop.abort();
  }, { signal: stop.signal });
  return first;
}

/** Whether `createOrUpdate()` changes a setting. If it doesn't, PATCH must refuse that, too. */
async function canChange(setting: Setting): Promise<boolean> {
  const { field, other, needs } = SETTINGS[setting];
  const id = `settings-change-${setting}`;
  const change = { [setting]: other };
  if (setting === "since") {
    if (await startOf(id, change) !== "now") return true;
  } else {
    const options = { pattern: "settings/none/*", ...needs };
    await ursula.subscription(id).create(options);
    const before = JSON.stringify((await stored(id))[field]);
    await ursula.subscription(id).createOrUpdate({ ...options, ...change }).catch((error) => {
      assert.equal(error.code, "SUBSCRIPTION_ALREADY_EXISTS");
    });
    if (JSON.stringify((await stored(id))[field]) !== before) return true;
  }
  const body = JSON.stringify({ [field]: other });
  const response = await fetch(urlOf(id), { method: "PATCH", body });
  assert.match(await response.text(), new RegExp(`${field} can't change`));
  return false;
}

Deno.test("the table of a subscription's settings has the real defaults", async () => {
  const pattern = "settings/none/*";
  const pull = await created("settings-pull", { pattern });
  const push = await created("settings-push", { pattern, webhook });
  const listed = await created("settings-listed", { streams: ["settings/listed"] });
  const dead = await created("settings-dead", { pattern, deadLetterStream: "settings/dead" });
  const defaults: Record<Setting, string | undefined> = {
    pattern: listed("pattern"),
    streams: pull("streams"),
    since: await startOf("settings-since"),
    webhook: pull("webhook"),
    wakeStream: pull("wake_stream").replace("settings-pull", "ID"),
    concurrency: `${pull("concurrency")}, or ${push("concurrency")} with a webhook`,
    leaseMs: pull("lease_ttl_ms"),
    deadLetterStream: pull("dead_letter_stream"),
    maxAttempts: `${dead("max_attempts")} with a dead-letter queue`,
  };
  assert.deepEqual(await column("Default"), defaults);
});

Deno.test("the table of a subscription's settings says which can be changed", async () => {
  const documented = await column("Can be changed later");
  for (const setting of Object.keys(SETTINGS) as Setting[]) {
    const answer = await canChange(setting) ? "yes" : "no";
    assert.equal(documented[setting]?.split(",")[0], answer, setting);
  }
});
