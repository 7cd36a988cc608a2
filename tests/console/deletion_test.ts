/** Deleting many streams in the console, and what it says about deleted ones. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { type Console, consoleTest, createStream, openConsole, send } from "./console.ts";

async function create(url: string, ...names: string[]): Promise<void> {
  for (const name of names) await createStream(url, `people/${name}`, "application/json");
}

function namesAt(url: string): Promise<string[]> {
  const streams = new Ursula(url).bucket("people").streams();
  return Array.fromAsync(streams, ({ name }) => name.slice("people/".length));
}

async function begin({ page, press }: Console): Promise<void> {
  await press("More actions");
  await page.getByRole("menuitem", { name: "Delete streams or bucket…" }).click();
}

consoleTest("a prefix is only deleted after its count is confirmed", async ({ url }) => {
  await create(url, "kai/a", "kim/a", "lee/a", "lee/b");
  await using opened = await openConsole(url, "#/buckets/people");
  const { page, press, see } = opened;
  const prefix = page.getByLabel("Only names that start with");
  const number = page.getByLabel("Number of streams");
  await begin(opened);
  await prefix.fill("l");
  await see("This deletes 2 streams");
  await number.fill("2");
  await prefix.fill("k");
  await see("such as people/kai/a");
  await prefix.press("Enter");
  await see("Enter the number of streams");

  await create(url, "kim/b");
  await number.fill("2");
  await number.press("Enter");
  await see("More streams were created meanwhile");
  await see("This deletes 3 streams");
  await number.press("Enter");
  await see("Enter the number of streams");
  assert.equal((await namesAt(url)).length, 5);

  await number.fill("3");
  await number.press("Enter");
  await see("3 streams deleted");
  await press("Done");
  assert.deepEqual(await namesAt(url), ["lee/a", "lee/b"]);
});

consoleTest("streams that forks keep are named, and get no date of erasure", async ({ url }) => {
  await create(url, "kim/a");
  const headers = { "stream-forked-from": "/v1/stream/people/kim/a" };
  await send(`${url}/v1/stream/others/fork`, { method: "PUT", headers });
  await using opened = await openConsole(url, "#/buckets/people");
  const { page, press, see } = opened;
  await page.route(
    `${url}/people`,
    (route) =>
      route.request().method() === "GET"
        ? route.fulfill({ json: { erased_within_ms: 1000 } })
        : route.continue(),
  );
  await begin(opened);
  await page.getByLabel("Name of the bucket").fill("people");
  await press("Delete bucket");
  await see("Forks keep all data of 1 deleted stream: people/kim/a.");
  await see("The bucket stays");
  assert.doesNotMatch(await page.getByRole("dialog").innerText(), /will be erased/);
  await press("Done");
  await see("This bucket has no streams yet.");
});

consoleTest("deleted streams leave a filtered, sorted list of several pages", async ({ url }) => {
  await create(url, "kim/a", "kim/b", "kim/c", "lee/a");
  await using opened = await openConsole(url, "#/buckets/people");
  const { page, press, see } = opened;
  await see("lee/a");
  await page.route("**/people/streams?*", (route) => {
    return route.continue({ url: route.request().url().replace("limit=1000", "limit=1") });
  });
  await page.getByLabel("Find streams").fill("kim");
  await page.getByText("lee/a").waitFor({ state: "detached" });
  await press("Size");
  await see("kim/c");
  const ursula = new Ursula(url);
  await ursula.stream("people/kim/b").delete();
  await page.getByText("kim/b").waitFor({ state: "detached" });
  assert.deepEqual(await page.locator(".rows .name").allInnerTexts(), ["kim/a", "kim/c"]);

  await ursula.bucket("people").deleteStreams({ prefix: "" });
  await ursula.bucket("people").delete();
  await see("There is no bucket with this name.");
  assert.equal(await page.locator(".rows .name").count(), 0);
});

/** Holds back the page's deletions until `release()`. `held` resolves at the first. */
async function holdDeletions({ page }: Console): Promise<{ held: Promise<void>; release(): void }> {
  const held = Promise.withResolvers<void>(), released = Promise.withResolvers<void>();
  await page.route("**/people/**", async (route) => {
    if (route.request().method() === "DELETE") {
      held.resolve();
      await released.promise;
    }
    await route.continue();
  });
  return { held: held.promise, release: released.resolve };
}

async function confirm(opened: Console, prefix: string, count: number): Promise<void> {
  await begin(opened);
  await opened.page.getByLabel("Only names that start with").fill(prefix);
  await opened.see(`This deletes ${count} streams`);
  const field = opened.page.getByLabel("to confirm");
  await field.fill(prefix === "" ? "people" : String(count));
  await field.press("Enter");
}

for (const prefix of ["kim/", ""]) {
  consoleTest(`streams that are created while "${prefix}" is deleted stay`, async ({ url }) => {
    await create(url, "kim/a", "kim/b");
    await using opened = await openConsole(url, "#/buckets/people");
    const { held, release } = await holdDeletions(opened);
    await confirm(opened, prefix, 2);
    await held;
    await create(url, "kim/c");
    release();
    await opened.page.getByRole("heading", { name: "2 streams deleted" }).waitFor();
    assert.deepEqual(await namesAt(url), ["kim/c"]);
    await opened.see("after the count weren't deleted. 1 stream left, such as people/kim/c.");
  });
}

consoleTest("streams that have replaced counted ones stay", async ({ url }) => {
  await create(url, "kim/a", "kim/b", "kim/c");
  await using opened = await openConsole(url, "#/buckets/people");
  await begin(opened);
  await opened.see("This deletes 3 streams");
  // A deleted stream that a fork keeps responds with 410.
  await new Ursula(url).stream("others/fork").create({ forkOf: "people/kim/b" });
  for (const name of ["a", "b"]) await new Ursula(url).stream(`people/kim/${name}`).delete();
  await create(url, "kim/a", "kim/d");
  await opened.page.getByLabel("Name of the bucket").fill("people");
  await opened.press("Delete bucket");
  await opened.see("1 stream deleted");
  await opened.see("The bucket stays.");
  assert.deepEqual(await namesAt(url), ["kim/a", "kim/d"]);
});

consoleTest("a stream that is created again while its deletion is sent stays", async ({ url }) => {
  await create(url, "kim/a", "kim/b");
  await using opened = await openConsole(url, "#/buckets/people");
  const { held, release } = await holdDeletions(opened);
  await confirm(opened, "kim/", 2);
  await held;
  await new Ursula(url).stream("people/kim/a").delete();
  await create(url, "kim/a");
  release();
  await opened.page.getByRole("heading", { name: /deleted$/ }).waitFor();
  assert.deepEqual(await namesAt(url), ["kim/a"]);
  await opened.see("1 stream deleted");
  await opened.see("after the count weren't deleted. 1 stream left, such as people/kim/a.");
});

consoleTest("Cancel stops a deletion, and says how many streams are gone", async ({ url }) => {
  await create(url, ...Array.from({ length: 40 }, (_, at) => `kim/${at}`));
  await using opened = await openConsole(url, "#/buckets/people");
  const { held, release } = await holdDeletions(opened);
  await confirm(opened, "kim/", 40);
  await held;
  await opened.press("Cancel");
  await opened.see("Stopping…");
  release();
  await opened.see("The deletion was cancelled. 24 streams left");
  await opened.page.getByRole("heading", { name: "16 streams deleted" }).waitFor();
  assert.equal((await namesAt(url)).length, 24);
});

consoleTest("Cancel after a refusal says how many streams are gone", async ({ url }) => {
  await create(url, "kim/a", "kim/b", "kim/c");
  await using opened = await openConsole(url, "#/buckets/people");
  await opened.page.route("**/people/kim/b", (route) => {
    return route.fulfill({ status: 403, json: { error: { code: "forbidden", message: "no" } } });
  });
  await confirm(opened, "kim/", 3);
  await opened.see("1 stream left, such as people/kim/b.");
  await opened.press("Cancel");
  await opened.page.getByRole("heading", { name: "2 streams deleted" }).waitFor();
  assert.deepEqual(await namesAt(url), ["kim/b"]);
});
