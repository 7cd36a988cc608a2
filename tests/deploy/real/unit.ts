/** Follows the manual under systemd, beginning with the unit of an earlier release. @module */

import assert from "node:assert/strict";
import { deployBlocks } from "../../docs/deploy_page.ts";
import { certify, makeAuthority } from "../../fixtures/certificates.ts";
import { ROOT, run } from "../../install/commands.ts";
import { type Guest, manual, withGuest } from "./guest.ts";

/** The last unit with `DynamicUser=`, from 0.7.0. */
const OLD_UNIT = "d7e7687:deploy/ursula.service";

/** Writes a stream under the old unit, and reads it after each change of the setup. */
export function testUnit(folder: string): Promise<void> {
  return withGuest(folder, async (guest) => {
    const [setUp, write, backUp] = await deployBlocks("One server");
    assert.ok(setUp && write && backUp);
    assert.equal(await guest.run("systemd-analyze verify --man=no ursula.service"), "");

    console.log("the old unit");
    const oldUnit = await run(ROOT, ["git", "show", OLD_UNIT]);
    await guest.run(`
      userdel ursula
      cat > /etc/systemd/system/ursula.service <<'END'\n${oldUnit}END
      systemctl daemon-reload`);
    await guest.run(setUp.code);
    await guest.ready();
    await guest.run(write.code.replace("https://streams.example.com", "http://127.0.0.1:4437"));
    await guest.run("test -f /var/lib/private/ursula/identity.json");

    console.log("the upgrade, and a backup");
    await guest.run(await manual("Replace the systemd unit", "CHANGELOG.md"));
    await assertServes(guest, "http");
    await guest.run(backUp.code);

    console.log("data that systemd couldn't move");
    await guest.run(`
      systemctl stop ursula
      install -D -t /var/lib/private/ursula /var/lib/ursula/identity.json
      if systemctl start ursula; then exit 1; fi
      systemctl stop ursula
      rm -r /var/lib/private/ursula`);

    console.log("a data disk, another directory and a private key");
    await guest.run(`
      systemctl stop ursula
      mv /var/lib/ursula /root/data
      ${await manual("Data disk")}
      cp -a /root/data/* /var/lib/ursula
      ${await manual("Other directories")}`);
    await installCertificate(guest);
    await guest.run(`
      echo URSULA_TLS_CERT=/etc/ursula/tls/fullchain.pem >> /etc/ursula/ursula.env
      echo URSULA_TLS_KEY=/etc/ursula/tls/privkey.pem >> /etc/ursula/ursula.env
      echo URSULA_AUDIT_LOG=/srv/ursula/audit.log >> /etc/ursula/ursula.env
      systemctl start ursula`);
    await assertServes(guest, "https");
    await guest.run("test -f /srv/ursula/audit.log");

    console.log("a renewal");
    await installCertificate(guest);
    await guest.run("systemctl reload ursula");
    await assertServes(guest, "https");
    assert.equal(await guest.run("systemctl show ursula -P NRestarts"), "0");
    const stop = "systemctl stop ursula; systemctl show ursula -P Result";
    assert.equal(await guest.run(stop), "success");

    console.log("a recovery from the backup, which only root can read");
    await guest.run(`
      rm -r /var/lib/ursula/*
      cp -a /var/backups/ursula /var/lib/ursula/backup
      chown -R --reference=/var/lib/ursula /var/lib/ursula
      echo URSULA_RECOVER=/var/lib/ursula/backup >> /etc/ursula/ursula.env
      systemctl start ursula`);
    await assertServes(guest, "https");
    const requires = await guest.run("systemctl show ursula -P Requires");
    assert.match(requires, /var-lib-ursula\.mount/);
  });
}

/** Each certificate has a new authority, so that curl rejects the previous one. */
async function installCertificate(guest: Guest): Promise<void> {
  const authority = await makeAuthority();
  const { certificate, key } = await certify(authority);
  await guest.run(`
    echo '${authority.pem}' > ca.pem
    echo '${certificate}' > fullchain.pem
    echo '${key}' > privkey.pem
    ${await manual("Private keys")}`);
}

async function assertServes(guest: Guest, scheme: "http" | "https"): Promise<void> {
  await guest.ready(scheme);
  const read = `
    . /etc/ursula/backend.env
    CURL_CA_BUNDLE=ca.pem curl -fs --retry 5 --retry-all-errors \
      -H "Authorization: Bearer $URSULA_TOKEN" ${scheme}://127.0.0.1:4437/v1/stream/hello`;
  assert.equal(await guest.run(read), "Hello");
}
