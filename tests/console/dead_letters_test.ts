/** How the console tells dead letters apart, and retries or discards one of them. */

import assert from "node:assert/strict";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { ctl } from "../ctl/ctl.ts";
import { eventually } from "../eventually.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { browserTest } from "./browser.ts";
import { type Console, consoleTest, createStream, openConsole, PHONE } from "./console.ts";

/** Starts a worker for `orders/*` that gives up all events until it is repaired. */
async function startPacker(ursula: Ursula) {
  const subscription = ursula.subscription("packer");
  await subscription.create({ pattern: "orders/*", deadLetterStream: "failures/packer" });
  const stop = new AbortController(),
    state = { isRepaired: false, error: "it is broken", packed: [] as unknown[] };
  const work = subscription.consume(({ message }) => {
    if (!state.isRepaired) throw new GiveUp(state.error);
    state.packed.push(message);
  }, { signal: stop.signal, onError: () => {} });
  return {
    state,
    givesUp: (count: number) =>
      eventually(async () => (await subscription.info())?.givenUp === count, `${count} letters`),
    [Symbol.asyncDispose]: () => (stop.abort(), work),
  };
}

function letterWith({ page }: Console, text: string | RegExp) {
  const list = page.getByRole("list", { name: "Dead letters" });
  return list.getByRole("listitem").filter({ hasText: text });
}

consoleTest(
  "on a phone, each dead letter has its message, and is retried alone",
  async (server) => {
    const { url, adminUrl } = server, ursula = new Ursula(url);
    await using packer = await startPacker(ursula);
    await createStream(url, "orders/1", "application/json", '["tea","<b>jam</b>","oil"]');
    await createStream(url, "orders/huge", "text/plain", "long".repeat(500_000));
    await createStream(url, "orders/binary", "image/png", new Uint8Array([0xff, 0, 0xfe]));
    await createStream(url, "orders/deleted", "text/plain", "old");
    await packer.givesUp(6);
    await ursula.stream("orders/deleted").delete();
    await createStream(url, "orders/deleted", "text/plain", "new");
    await packer.givesUp(6);

    const options = { ...PHONE, viewport: { width: 390, height: 800 } };
    await using opened = await openConsole(adminUrl, "#/subscriptions", options);
    const { page, press } = opened, letter = (text: string | RegExp) => letterWith(opened, text);
    await page.getByRole("row", { name: "packer" }).click();
    await letter(/^Open.*Offset 6, 12 bytes, failed .*\d:\d\d:\d\d.*"<b>jam<\/b>"/).waitFor();
    await letter(/orders\/huge.*1\.9 MiB.*longlong/).waitFor();
    await letter(/orders\/binary.*ff 00 fe/).waitFor();
    await letter(/^Gone.*Offset 0, failed .*The message was deleted/).waitFor();
    const overflow = await page.getByRole("dialog").evaluate((it) =>
      it.scrollWidth - it.clientWidth
    );
    assert.equal(overflow, 0);

    packer.state.isRepaired = true;
    await letter("jam").getByRole("button", { name: "Retry event" }).click();
    await press("Retry");
    await letter(/^Resolved.*jam/).waitFor();
    await letter("oil").getByRole("button", { name: "Discard event" }).click();
    await press("Discard");
    await letter(/^Discarded.*oil/).waitFor();
    assert.equal(await letter(/^Open/).count(), 4);
    assert.deepEqual(packer.state.packed, ["<b>jam</b>"]);

    await letter("jam").getByRole("link").click();
    await page.waitForURL(/#\/buckets\/orders\/1\?from=6&message=6$/);
  },
);

consoleTest(
  "a retry that fails again shows its error and time, also in ursulactl",
  async (server) => {
    const { url, adminUrl } = server;
    await using packer = await startPacker(new Ursula(url));
    await createStream(url, "orders/1", "application/json", '["tea","jam"]');
    await packer.givesUp(2);
    await using opened = await openConsole(adminUrl, "#/subscriptions", PHONE);
    const { page, press } = opened;
    const retryJam = async () => {
      await letterWith(opened, '"jam"').getByRole("button", { name: "Retry event" }).click();
      await press("Retry");
    };
    await page.getByRole("row", { name: "packer" }).click();
    packer.state.error = "<b>no lid</b>\x1b[2J";
    await retryJam();
    await letterWith(
      opened,
      /^Open.*it is broken.*Last retry failed .*\d:\d\d:\d\d.*<b>no lid<\/b>/,
    ).waitFor();
    assert.equal(await letterWith(opened, "Last retry").count(), 1);

    const args = ["subscriptions", "failed", "packer", "--url", url];
    const [tea, jam = ""] = (await ctl(args)).stdout.split("\n");
    assert.match(tea ?? "", /it is broken: "tea"$/);
    assert.match(
      jam,
      /it is broken; the last retry failed at \d{4}-\S+Z: .*<b>no lid<\/b>.*: "jam"$/,
    );
    assert.ok(!jam.includes("\x1b"), jam);
    const json = JSON.parse((await ctl([...args, "--json"])).stdout.split("\n")[1] ?? "");
    assert.ok(json.retry_error.endsWith(packer.state.error) && jam.includes(json.retry_failed_at));

    packer.state.isRepaired = true;
    await retryJam();
    await letterWith(opened, /^Resolved.*jam/).waitFor();
    assert.equal(await letterWith(opened, "Last retry").count(), 0);
  },
);

browserTest(
  "an operator who can't read streams sees offsets and times, and can retry",
  async () => {
    const folder = await Deno.makeTempDir({ prefix: "ursula-console-" });
    try {
      const auth = `${folder}/auth.json`, audit = `${folder}/audit.log`;
      const all = { scopes: ["read", "write"], buckets: ["*"] };
      await Deno.writeTextFile(auth, authFileOf({ all, operator: { ...all, scopes: ["admin"] } }));
      const args = ["--core-count", "1", "--auth-file", auth, "--audit-log", audit];
      await using server = await start({ memory: true, args });
      const ursula = new Ursula(server.url, { token: tokenOf("all") });
      await using packer = await startPacker(ursula);
      const stream = ursula.stream("orders/1");
      await stream.create();
      for (const item of ["tea", "jam"]) await stream.append(item);
      await packer.givesUp(2);

      await using opened = await openConsole(server.adminUrl, "#/subscriptions");
      const { page, press } = opened;
      await press("Enter a token");
      await page.getByLabel("Token", { exact: true }).fill(tokenOf("operator"));
      await press("Use this token");
      await page.getByRole("row", { name: "packer" }).click();
      packer.state.isRepaired = true;
      await letterWith(opened, /Offset 6, failed .*No message is shown.*token/)
        .getByRole("button", { name: "Retry event" }).click();
      await press("Retry");
      await letterWith(opened, /^Resolved.*Offset 6/).waitFor();
      assert.deepEqual(packer.state.packed, ["jam"]);
      const named = `retry-one?id=packer&from=-1&event=${(await stream.info())?.incarnation}.6`;
      await eventually(
        async () => (await Deno.readTextFile(audit)).includes(named),
        "it is audited",
      );
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);
