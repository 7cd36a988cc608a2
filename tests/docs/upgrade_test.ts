/** Upgrades the single server of `docs/deploy.md` and rolls it back, as `docs/upgrade.md` says. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { COMMAND_VERSION } from "../../stream/mod.ts";
import { readProjectFile } from "../conventions/source.ts";
import { isLong } from "../long.ts";
import { hasRelease, PREVIOUS, withRelease } from "../releases.ts";
import { deployBlocks } from "./deploy_page.ts";
import { Machines } from "./machines.ts";
import { blocksOf } from "./page.ts";

const PAGE = "docs/upgrade.md";
const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const AS_BACKEND = ". /etc/ursula/backend.env; export URSULA_TOKEN; ursulactl";
const AWAIT_READY =
  "curl -fs --retry 120 --retry-all-errors --retry-delay 1 http://127.0.0.1:4437/readyz";

Deno.test({
  name: `${PAGE} upgrades a single server of ${PREVIOUS.commit}, and rolls it back`,
  ignore: !(isLong && Deno.build.os === "linux" && await hasRelease(PREVIOUS.commit)),
  fn: () => withRelease(PREVIOUS.commit, upgradeAndRollBack),
});

async function upgradeAndRollBack(old: string): Promise<void> {
  const installed = `${old}/installed`;
  const install = async (folder: string) => {
    await Deno.symlink(folder, `${installed}.new`);
    await Deno.rename(`${installed}.new`, installed);
  };
  await using machines = await Machines.open({ PROJECT: `${installed}/` });
  const run = async (commands: string) => {
    const here = commands
      .replaceAll("/etc/cron.daily/ursula", "/etc/ursula/nightly")
      .replaceAll("/var/backups", "/etc/ursula")
      .replace(/ursulactl (backup(?= --to)|upgrade|append|cat)/g, "$& --url http://127.0.0.1:4437");
    // Each block of the page is typed into the same shell.
    const shell =
      "test ! -e /etc/ursula/backup.env || { . /etc/ursula/backup.env; export URSULA_TOKEN; }";
    const { code, stdout } = await machines.run(`${shell}\n${here}`, 1);
    assert.equal(code, 0, `${commands} prints\n${stdout}\n${await machines.logs()}`);
    return stdout;
  };
  const append = (text: string) => run(`echo ${text} | { ${AS_BACKEND} append /demo/a --create; }`);
  const read = () => run(`${AS_BACKEND} cat /demo/a`);
  const [setUp, , nightly] = await deployBlocks("One server", old);
  const [backUp, upgrade, rollBack] = blocksOf(await readProjectFile(PAGE))
    .filter(({ language }) => language === "sh");
  assert.ok(setUp && nightly && backUp && upgrade && rollBack);

  await install(old);
  await run(setUp.code);
  await run(AWAIT_READY);
  await append("old");
  await run(nightly.code);

  // The second attempt finds whatever the first has left behind.
  for (const attempt of ["first", "second"]) {
    await append(attempt);
    const before = await read();
    await run(backUp.code);
    assert.equal(await run("stat -c %a /var/backups/ursula-before-upgrade"), "700\n");

    await install(ROOT);
    await run(upgrade.code);
    await append("new");
    await run("/etc/cron.daily/ursula");

    await install(old);
    if (PREVIOUS.commandVersion === COMMAND_VERSION) {
      await run(`systemctl restart ursula; ${AWAIT_READY}; /etc/cron.daily/ursula`);
      assert.equal(await read(), `${before}new\n`);
    }
    await run(rollBack.code);
    assert.equal(await read(), before);
    await run("/etc/cron.daily/ursula");
  }
  assert.equal(await read(), "old\nfirst\nsecond\n");
}
