/** A user fills each kind of quota through every route, in the ways of `quota_fills.ts`. */

import assert from "node:assert/strict";
import { ROUTES } from "../../../http/routes.ts";
import { batchOf } from "../../fixtures/batch.ts";
import { bearer } from "../../fixtures/tokens.ts";
import { longTest } from "../../long.ts";
import { FILLS } from "../quota_fills.ts";
import { own, payload, QUOTA, QUOTA_KINDS, QuotaUser, TEXT } from "../quota_user.ts";

/** The quota, and the overhead that is free. */
const NEAR = QUOTA + 16 * 1024;

Deno.test("every route that can store something has a way to fill a quota, or a reason", () => {
  const names = Object.entries(ROUTES).flatMap(([pattern, actions]) =>
    Object.entries(actions).flatMap(([method, action]) =>
      [{ ...action, name: "" }, ...action.variant ? [action.variant] : []]
        .filter(({ stores }) => stores !== "nothing" || !["GET", "HEAD", "DELETE"].includes(method))
        .map(({ name }) => `${method} ${pattern} ${name}`.trim())
    )
  );
  assert.deepEqual(Object.keys(FILLS).sort(), names.sort());
});

for (const kind of QUOTA_KINDS) {
  // That kind is measured like the first, and enforced like the last.
  const test = kind === "bucket_bytes for a folder" ? longTest : Deno.test;
  test(`no route stores much more than ${kind} allows`, async () => {
    const failures: string[] = [];
    for (const [row, ways] of Object.entries(FILLS)) {
      // Answers of the proxy are in no folder.
      if (typeof ways === "string" || kind === "a folder quota" && row.includes("/proxy")) continue;
      for (const [way, { bytes, step }] of Object.entries(ways)) {
        await using user = await QuotaUser.start(kind);
        try {
          const kept = bytes * await user.fill((n) => step(user, n), Math.floor(NEAR / bytes) + 1);
          const read = await user.readBack();
          assert.ok(read <= NEAR, `${read} bytes can be read back`);
          assert.ok(Math.max(kept, read) > QUOTA / 3, `refused after only ${kept} bytes`);
        } catch (error) {
          failures.push(`${row}, ${way}: ${error}`);
        }
      }
    }
    assert.deepEqual(failures, []);
  });

  Deno.test(`copies keep to ${kind} if they come at once, or without a length`, async () => {
    for (const isChunked of [false, true]) {
      await using user = await QuotaUser.start(kind);
      const { node } = user, paths = [1, 2, 3, 4].map(own), body = batchOf([payload(0.6 * QUOTA)]);
      const headers = { ...TEXT, ...bearer("kim"), "stream-copy-progress": "1" };
      for (const path of paths) await user.send("PUT", path);
      const copies = paths.map(async (path) =>
        (await node.begin({ method: "POST", path: `${path}/copy`, headers, body, isChunked }))
          .text()
      );
      await node.given.clock.until(Promise.all(copies));
      assert.equal(await user.readBack(), 0.6 * QUOTA);
    }
  });

  Deno.test(`ordinary streams get every byte of ${kind}, and can then be closed`, async () => {
    await using user = await QuotaUser.start(kind);
    const id = crypto.randomUUID();
    const writer = (seq: number) => ({
      ...TEXT,
      "producer-id": id,
      "producer-epoch": "0",
      "producer-seq": `${seq}`,
    });
    const create = (n: number) => user.send("PUT", own(id + n), writer(0), payload(300));
    assert.equal(await user.fill(create), QUOTA / 300);
    await user.send("POST", own(id + 0), { ...writer(1), "stream-closed": "true" }, "");
  });

  Deno.test(`a module counts once in each group for ${kind}, until its streams are deleted`, async () => {
    await using user = await QuotaUser.start(kind);
    for (let n = 0; n < 20; n++) {
      await user.send("PUT", own(n));
      await user.send(
        "PUT",
        `${own(n)}/fold`,
        { "content-type": "application/wasm" },
        `\0asm${payload(15_000)}`,
      );
    }
    for (let n = 0; n < 20; n++) await user.send("DELETE", own(n));
    await user.send("PUT", own("all"), TEXT, payload(QUOTA));
  });
}

Deno.test("another user's fork doesn't keep a folder full", async () => {
  await using user = await QuotaUser.start("a folder quota");
  await user.send("PUT", own("a"), TEXT, payload(QUOTA));
  await user.node.prepare("PUT", "/users/sam%2Fa", { "stream-forked-from": own("a") });
  await user.send("DELETE", own("a"));
  await user.send("PUT", own("b"), TEXT, payload(QUOTA));
});
