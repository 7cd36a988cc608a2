/** When the Rust client needs the system's certificates, although its nodes have no TLS. */

import assert from "node:assert/strict";
import { Driver } from "../contract/driver.ts";
import { inProcess } from "../contract/launchers/process.ts";
import { certify, makeAuthority } from "../fixtures/certificates.ts";
import { build, rustTest } from "./cargo.ts";

const LOOPBACK = { hostname: "127.0.0.1", port: 0, onListen: () => {} };

function created(): Response {
  return new Response(null, { status: 201, headers: { "stream-next-offset": "0" } });
}

/** Creates a stream with a client that only trusts the certificates in `pem`. */
async function create(url: string, pem: string, proxy = ""): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  resources.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.writeTextFile(`${folder}/roots.pem`, pem);
  const env = {
    ...{ SSL_CERT_FILE: `${folder}/roots.pem`, SSL_CERT_DIR: folder },
    ...{ HTTP_PROXY: proxy, NO_PROXY: "", no_proxy: "" },
  };
  await using client = await Driver.launch(inProcess([await build("contract_driver")], env));
  await client.run({ op: "connect", urls: [url], token: "token", retryMs: 0 });
  await client.run({ op: "create", stream: "shop/a" });
}

rustTest("the Rust client reaches an http:// node through an HTTPS proxy", async () => {
  const authority = await makeAuthority();
  const { certificate: cert, key } = await certify(authority);
  await using node = Deno.serve(LOOPBACK, () => new Response(null, { status: 403 }));
  const urls: string[] = [];
  await using proxy = Deno.serve({ ...LOOPBACK, cert, key }, ({ url }) => {
    urls.push(url);
    return created();
  });
  const url = `http://127.0.0.1:${node.addr.port}`;
  await create(url, authority.pem, `https://127.0.0.1:${proxy.addr.port}`);
  assert.deepEqual(urls, [`${url}/v1/stream/shop/a`]);
});

rustTest("the Rust client reaches an http:// node on a machine without certificates", async () => {
  await using node = Deno.serve(LOOPBACK, created);
  await create(`http://127.0.0.1:${node.addr.port}`, "");
});
