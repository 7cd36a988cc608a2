import assert from "node:assert/strict";
import { needing } from "../tests/platform.ts";
import { runStarved } from "../tests/starved.ts";
import { retryOnShortage } from "./shortage.ts";

const errorOf = (code: string): Error => Object.assign(new Error(code), { code });

Deno.test("retryOnShortage() repeats after EMFILE, ENFILE and ENOMEM, and after nothing else", async () => {
  const errors = ["EMFILE", "ENFILE", "ENOMEM", "EIO", "EMFILE"].map(errorOf);
  await assert.rejects(retryOnShortage(() => Promise.reject(errors.shift())), /EIO/);
  assert.equal(errors.length, 1);
});

Deno.test(
  needing(
    "ulimit",
    "without file descriptors, a disk waits and says so, and only a blocking open fails",
  ),
  async () => {
    const output = await runStarved(`
    import { systemDisk as disk } from ${JSON.stringify(import.meta.resolve("./disk.ts"))};
    const path = ${JSON.stringify(import.meta.filename)};
    try { disk.openSync(path); } catch (error) { console.log(error.code); }
    const opened = disk.open(path, { create: false, readOnly: true });
    while (disk.shortage === undefined) await new Promise((done) => setTimeout(done, 50));
    release();
    console.log(await (await opened).size() > 0, disk.shortage);`);
    assert.equal(output, "shortage\ntrue undefined\n");
  },
);
