/**
 * Builds `deploy/Dockerfile` on a stand-in for its base image, and runs it with the restrictions of
 * `deploy/compose.yaml`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { certify, makeAuthority, writeCertified } from "../../fixtures/certificates.ts";
import { eventually } from "../../http/expect.ts";
import { run } from "../../install/commands.ts";
import { debian, destroy, isolated, spawnIsolated } from "./host.ts";

/** The configuration of an image, in Docker's format. */
interface Image {
  readonly User: string;
  readonly Env: readonly string[];
  readonly WorkingDir: string;
  readonly Entrypoint: readonly string[];
  readonly StopSignal: Deno.Signal;
  readonly Healthcheck: { readonly Test: readonly string[] };
}

/** The options of a container, and the URL that they result in. */
interface Setup {
  readonly url: string;
  readonly flags?: string;
  readonly variables?: string;
}

const SETUPS: readonly Setup[] = [
  { url: "http://127.0.0.1:4437" },
  { url: "http://127.0.0.2:5000", flags: "--listen 127.0.0.2:5000" },
  { url: "http://[::1]:5000", variables: "URSULA_LISTEN=[::1]:5000" },
  {
    url: "https://127.0.0.1:5000",
    flags: "--listen=0.0.0.0:5000 --tls-cert=/mnt/tls.crt --tls-key /mnt/tls.key",
  },
  {
    url: "https://127.0.0.2:5000",
    variables:
      "URSULA_LISTEN=127.0.0.2:5000 URSULA_TLS_CERT=/mnt/tls.crt URSULA_TLS_KEY=/mnt/tls.key",
  },
  { url: "https://127.0.0.1:4437", variables: "URSULA_CONFIG=/mnt/tls.json" },
];

const BUILD = String.raw`
  # buildah has caches outside its --root.
  mount -t tmpfs none /var/lib
  mount -t tmpfs none /var/cache
  buildah() { TMPDIR=$PWD command buildah --storage-driver vfs --root "$PWD/store" --runroot "$PWD/run" "$@"; }
  file=$CHECKOUT/deploy/Dockerfile
  base=$(buildah from scratch)
  cp -a "$BASE/." "$(buildah mount "$base")"
  buildah config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin "$base"
  buildah commit --rm "$base" "$(sed -n 's/^FROM //p' "$file")" >&2
  buildah bud --isolation chroot --pull-never --format docker \
    --ignorefile "$file.dockerignore" -f "$file" -t ursula "$CHECKOUT" >&2
  mv "$(buildah mount "$(buildah from --pull-never ursula)")" image
  cp -a image/data volume
  buildah inspect --type image ursula`;

/** Starts the image with each setup in turn, on the same volume. */
export async function testImage(folder: string): Promise<void> {
  const image: Image =
    JSON.parse(await isolated(folder, BUILD, { BASE: await debian([]) })).Docker.config;
  const caches = "find image -name _cacache -o -name .npm -o -name node-compile-cache";
  assert.equal(await isolated(folder, caches), "");

  const files = `${folder}/image/mnt`, authority = await makeAuthority();
  const hosts = ["127.0.0.1", "127.0.0.2"];
  await writeCertified(`${files}/tls`, await certify(authority, { hosts }));
  await Deno.writeTextFile(`${files}/ca.crt`, authority.pem);
  const config = { tls_cert: "/mnt/tls.crt", tls_key: "/mnt/tls.key" };
  await Deno.writeTextFile(`${files}/tls.json`, JSON.stringify(config));

  const healthy = image.Healthcheck.Test.slice(1).join(" ");
  let written = "";
  for (const setup of SETUPS) {
    await withContainer(folder, image, setup, async (exec) => {
      const isReady = () => exec(`${healthy} /readyz`).then(() => true, () => false);
      await eventually(isReady, `the health check finds ${setup.url}`, 60_000);
      await exec(healthy);
      await assert.rejects(exec(`${healthy} /nowhere`));
      const ctl = (verb: string) =>
        `NODE_EXTRA_CA_CERTS=/mnt/ca.crt ursulactl ${verb} /demo/urls --url '${setup.url}'`;
      await exec(`echo '${setup.url}' | ${ctl("append")} --create`);
      written += `${setup.url}\n`;
      assert.equal(await exec(ctl("cat")), written);
      // Unlike ursulactl, this `fetch` uses HTTP/2 if there is TLS.
      const head =
        `fetch("${setup.url}/demo/urls", { method: "HEAD" }).then(({ status }) => console.log(status))`;
      assert.equal(await exec(`NODE_EXTRA_CA_CERTS=/mnt/ca.crt node --eval '${head}'`), "200\n");
      // Manifests of earlier releases use these paths.
      await exec("/tini -s -- deploy/ursula --version && deploy/ursulactl --version");
    });
  }
}

/** Runs a container during a test, whose `exec` is like `docker exec`, and checks its exit code. */
async function withContainer(
  folder: string,
  { User, Env, WorkingDir, Entrypoint, StopSignal }: Image,
  { flags = "", variables = "" }: Setup,
  test: (exec: (script: string) => Promise<string>) => Promise<void>,
): Promise<void> {
  const [user, group] = User.split(":");
  const asUser = `setpriv --reuid ${user} --regid ${group} --clear-groups --no-new-privs ` +
    `--bounding-set -all --pdeathsig keep env -i -C ${WorkingDir} ${Env.join(" ")} ${variables}`;
  const container = spawnIsolated(
    folder,
    `mount --bind -o ro image image
    mount --bind volume image/data
    mount -t proc none image/proc
    mount -t tmpfs none image/tmp
    mount --rbind /dev image/dev
    exec unshare --net sh -efc 'ip link set lo up; exec chroot image $COMMAND'`,
    { COMMAND: `${asUser} ${Entrypoint.join(" ")} ${flags}` },
  );
  void container.stderr.pipeTo(Deno.stderr.writable, { preventClose: true });
  try {
    // Until the server prints something, its namespaces may not be complete.
    assert.ok((await container.stdout.getReader().read()).value, "the server starts");
    const init = (await run(folder, ["pgrep", "--parent", String(container.pid)])).trim();
    const enter = `nsenter --target ${init} --mount --net --pid --root ${asUser}`.trim().split(" ");
    await test((script) => run(folder, [...enter, "sh", "-ec", script]));
    Deno.kill(Number(init), StopSignal);
    assert.equal((await container.status).code, 0);
  } finally {
    await destroy(container);
  }
}
