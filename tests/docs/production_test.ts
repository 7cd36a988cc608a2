/**
 * Sets up the single server of `docs/deploy.md` with a real nginx on the loopback interface, and
 * tests requests that `deploy/nginx.conf` must support.
 */

import assert from "node:assert/strict";
import { TOKEN_LENGTH_MAX } from "../../http/auth/gate.ts";
import { freePorts } from "../cluster/ports.ts";
import { certify, makeAuthority } from "../fixtures/certificates.ts";
import { readProjectFile } from "../conventions/source.ts";
import { eventually } from "../http/expect.ts";
import { assertFileAsShown, DEPLOY_PAGE, deployBlocks } from "./deploy_page.ts";
import { Machines } from "./machines.ts";
import { missing } from "./programs.ts";

const NAME = "streams.example.com";

Deno.test({
  name: `${DEPLOY_PAGE} sets up a server behind nginx and a backup${missing("nginx")}`,
  ignore: Deno.build.os !== "linux" || missing("nginx") !== "",
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "ursula-nginx-" });
    const authority = await makeAuthority();
    await Deno.writeTextFile(`${folder}/authority.pem`, authority.pem);
    await using machines = await Machines.open({ CURL_CA_BUNDLE: `${folder}/authority.pem` });
    const [port = 0] = freePorts(1);
    const origin = `https://localhost:${port}`;
    const { certificate, key } = await certify(authority);
    await Deno.writeTextFile(`${folder}/fullchain.pem`, certificate);
    await Deno.writeTextFile(`${folder}/privkey.pem`, key);
    await Deno.writeTextFile(`${folder}/nginx.conf`, await configuration(folder, port, machines));
    const nginx = new Deno.Command("nginx", {
      args: ["-p", folder, "-e", `${folder}/start.log`, "-c", `${folder}/nginx.conf`],
      stdin: "null",
    }).spawn();
    using client = Deno.createHttpClient({ caCerts: [authority.pem] });
    try {
      for (const block of await deployBlocks("One server")) {
        const code = block.code
          .replaceAll(`https://${NAME}`, origin)
          .replaceAll("ursulactl backup --to", "ursulactl backup --url http://127.0.0.1:4437 --to")
          .replaceAll("/etc/cron.daily/ursula", "/etc/ursula/nightly")
          .replaceAll("/var/backups/ursula", "/etc/ursula/backups");
        // The first commands have started the node, which takes a while.
        const words = block.prints === undefined ? block.words : ["again"];
        await machines.tryOut(DEPLOY_PAGE, { ...block, code, words });
      }
      for (const name of ["auth.json", "backend.env"]) await assertFileAsShown(machines, 1, name);
      const { stdout } = await machines.run(". /etc/ursula/backend.env; echo $URSULA_TOKEN", 1);
      const send = async (path: string, method: string, body?: BodyInit) => {
        const headers = { authorization: `Bearer ${stdout.trim()}`, "content-type": "text/plain" };
        const request = { client, method, headers, ...(body && { body }) };
        const response = await fetch(origin + path, request);
        if (method !== "GET") await response.body?.cancel();
        return response;
      };

      const made = await send("/v1/stream/chats/1", "PUT", "one");
      assert.equal(made.headers.get("location"), `${origin}/v1/stream/chats/1`);
      assert.equal(await (await send("/chats/1?token=secret", "GET")).text(), "one");

      const live = await send("/v1/stream/chats/1?offset=-1&live=sse&token=secret", "GET");
      const reader = live.body!.pipeThrough(new TextDecoderStream()).getReader();
      let events = "";
      for (const message of ["one", "two", "three"]) {
        // Each message is appended after the previous one has arrived.
        if (message !== "one") await send("/v1/stream/chats/1", "POST", message);
        while (!events.includes(message)) {
          events += (await reader.read()).value ?? assert.fail(`no ${message} in ${events}`);
        }
      }
      await reader.cancel();

      const large = await send("/v1/stream/chats/1", "POST", new Uint8Array(30 << 20).fill(97));
      assert.equal(large.status, 204);
      assert.equal((await send("/chats/a%2Fb", "PUT")).status, 201);

      // The longest token reaches the server, which rejects this one for another reason.
      for (const http2 of [true, false]) {
        using client = Deno.createHttpClient({ caCerts: [authority.pem], http2, http1: !http2 });
        const headers = { authorization: `Bearer ${"a".repeat(TOKEN_LENGTH_MAX)}` };
        const response = await fetch(`${origin}/chats/1`, { client, headers });
        assert.match(await response.text(), /neither a known static token nor a signed JWT/);
      }

      // Limits count for the visitor's address, whatever the visitor writes in headers.
      const limit = "echo URSULA_LIMIT_REQUESTS=2/h >> /etc/ursula/ursula.env";
      await machines.run(`${limit}; systemctl restart ursula`, 1);
      await eventually(async () => (await send("/readyz", "HEAD")).ok, "the server is ready again");
      const visit = async (address: string, ...headers: string[]) => {
        const curl = `curl -s -o /dev/null -w '%{http_code}' --interface ${address}`;
        const options = headers.map((header) => `-H '${header}'`).join(" ");
        return (await machines.run(`${curl} ${options} ${origin}/`, 1)).stdout;
      };
      for (const status of ["401", "401", "429"]) assert.equal(await visit("127.0.0.2"), status);
      assert.equal(await visit("127.0.0.2", "X-Forwarded-For: 192.0.2.1"), "429");
      assert.equal(await visit("127.0.0.2", "Forwarded: for=192.0.2.1"), "429");
      assert.equal(await visit("127.0.0.3"), "401");

      await machines.run("systemctl stop ursula", 1);
      const failed = await send("/v1/stream/chats/1?token=secret", "GET");
      await failed.body?.cancel();
      assert.equal(failed.status, 502);
      let log = "";
      // nginx writes this line after the response.
      await eventually(async () => {
        log = await Deno.readTextFile(`${folder}/ursula.log`);
        return /"GET \/v1\/stream\/chats\/1" 502 /.test(log);
      }, "the failure is in the log");
      const errors = await Deno.readTextFile(`${folder}/error.log`);
      assert.doesNotMatch(log + errors, /secret/);
    } catch (reason) {
      console.log(await machines.logs());
      throw reason;
    } finally {
      nginx.kill("SIGTERM");
      await nginx.status;
      await Deno.remove(folder, { recursive: true });
    }
  },
});

/**
 * Returns `deploy/nginx.conf` with the ports and files of this test, and the global part of
 * Debian's `nginx.conf`.
 */
async function configuration(folder: string, port: number, machines: Machines): Promise<string> {
  const site = (await readProjectFile("deploy/nginx.conf"))
    .replace("127.0.0.1:4437", `127.0.0.1:${machines.port}`)
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    .replace(/^ *listen \[::\].*\n/m, "")
    .replaceAll(`/etc/letsencrypt/live/${NAME}/`, `${folder}/`)
    .replaceAll("/var/log/nginx/", `${folder}/`);
  const kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  return [
    "daemon off;",
    "user root;",
    `pid ${folder}/pid;`,
    "events {}",
    "http {",
    ...kinds.map((kind) => `${kind}_temp_path ${folder}/${kind};`),
    site,
    "}",
  ].join("\n");
}
