/**
 * Creates the cluster of `docs/deploy.md` with the commands of the page, and then follows
 * `docs/operations.md`.
 */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { assertFileAsShown, DEPLOY_PAGE, deployBlocks } from "./deploy_page.ts";
import { Machines } from "./machines.ts";
import { blocksOf } from "./page.ts";

const PAGE = "docs/operations.md";

Deno.test({
  name: `${DEPLOY_PAGE} and ${PAGE} work as described`,
  // Other systems have only one loopback address.
  ignore: Deno.build.os !== "linux",
  async fn() {
    await using machines = await Machines.open();
    try {
      for (const block of await deployBlocks("Three nodes")) {
        await machines.tryOut(DEPLOY_PAGE, block);
      }
      for (const name of ["ursula.env", "secret.env"]) await assertFileAsShown(machines, 2, name);
      const blocks = blocksOf(await readProjectFile(PAGE))
        .filter(({ language }) => language === "sh");
      assert.ok(blocks.length > 0, `${PAGE} has commands`);
      for (const block of blocks) await machines.tryOut(PAGE, block);
    } catch (reason) {
      console.log(await machines.logs());
      throw reason;
    }
  },
});
