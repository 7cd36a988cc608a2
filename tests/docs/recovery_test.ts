/**
 * Creates the cluster of `docs/deploy.md`, loses its machines, and recovers everything with the
 * commands of `docs/recovery.md`. Tests each way on the page, in the long run. `tests/disasters`
 * has the rules of a recovery.
 */

import assert from "node:assert/strict";
import { startS3 } from "../cold/s3_servers.ts";
import { readProjectFile } from "../conventions/source.ts";
import { isLong } from "../long.ts";
import { DEPLOY_PAGE, deployBlocks } from "./deploy_page.ts";
import { Machines } from "./machines.ts";
import { blocksOf } from "./page.ts";

const PAGE = "docs/recovery.md";
const BACK_UP = "ursulactl backup --config nodes.json";
const BURN = "systemctl stop ursula; rm -rf /var/lib/ursula/*";

/** What to do before the disaster, and which machines are lost, by the heading of the page. */
const NIGHTS: Readonly<Record<string, { readonly before?: string; readonly burns: number[] }>> = {
  "From S3": { before: BACK_UP, burns: [1, 2, 3] },
  "From a directory": { before: `${BACK_UP} --to backup`, burns: [1, 2, 3] },
  "From one data directory": { burns: [1, 3] },
};

for (const [heading, { before, burns }] of Object.entries(NIGHTS)) {
  Deno.test({
    name: `${PAGE}, "${heading}", brings everything back`,
    // Other systems have only one loopback address.
    ignore: !isLong || Deno.build.os !== "linux",
    async fn() {
      const s3 = heading === "From S3" ? await startS3() : undefined;
      await using machines = await Machines.open(
        s3 && {
          URSULA_COLD_BACKEND: "s3",
          URSULA_COLD_S3_BUCKET: s3.bucket,
          URSULA_COLD_S3_ENDPOINT: s3.endpoint,
          URSULA_COLD_S3_ACCESS_KEY_ID: s3.accessKeyId,
          URSULA_COLD_S3_SECRET_ACCESS_KEY: s3.secretAccessKey,
        },
      );
      try {
        for (const block of await deployBlocks("Three nodes")) {
          await machines.tryOut(DEPLOY_PAGE, block);
        }
        const run = async (commands: string, machine = 1) => {
          const { code, stdout } = await machines.run(commands, machine);
          assert.equal(code, 0, `${commands} prints\n${stdout}`);
          return stdout;
        };
        if (before !== undefined) await run(before);
        await run("systemctl stop ursula", 2);
        for (const machine of burns) await run(BURN, machine);
        for (const block of await shellBlocks(PAGE, heading)) await machines.tryOut(PAGE, block);
        assert.equal(await run("ursulactl cat /demo/hello --config nodes.json"), "Hello, world\n");
      } catch (reason) {
        console.log(await machines.logs());
        throw reason;
      } finally {
        await s3?.stop();
      }
    },
  });
}

/** Returns the commands below a heading of a page. */
async function shellBlocks(page: string, heading: string) {
  const text = await readProjectFile(page);
  const part = text.split("\n## ").find((part) => {
    return part.startsWith(`${heading}\n`);
  });
  const blocks = blocksOf(part ?? "").filter(({ language }) => language === "sh");
  assert.ok(blocks.length > 0, `${page} has commands below ${heading}`);
  return blocks;
}
