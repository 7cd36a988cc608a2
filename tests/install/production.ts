/**
 * Uses the threads and packages that a server only loads on demand, which a bundle could lack.
 *
 * @module
 */

import { exportJWK, generateKeyPair, SignJWT } from "jose";
import assert from "node:assert/strict";
import * as Y from "yjs";
import { framed } from "../../adapters/yjs/frames.ts";
import { findCommit } from "../../io/commit.ts";
import { s3Flags, startS3 } from "../cold/s3_servers.ts";
import { certify, makeAuthority, writeCertified } from "../fixtures/certificates.ts";
import { authFileOf } from "../fixtures/tokens.ts";
import { exampleModule } from "../folds/modules.ts";
import { type Answer, send } from "../http/client.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { run } from "./commands.ts";
import { startServer } from "../server.ts";

/** A long name that begins with a byte order mark, which decoders like to drop. */
const ACCOUNT = `/smoke/%EF%BB%BF${"account".repeat(10)}`;
const DOCUMENT = "/smoke/document";

type Call = (method: string, path: string, body?: BodyInit, type?: string) => Promise<Answer>;

/**
 * Runs two shards with TLS, JWTs and S3, folds a Yjs document and with WebAssembly, kills the
 * server, and reads everything again.
 *
 * @param cwd a folder for the server's files
 * @param env with `ursula` and `ursulactl` on the PATH
 */
export async function productionTest(cwd: string, env: Record<string, string>): Promise<void> {
  await using cleanUp = new AsyncDisposableStack();
  const s3 = cleanUp.adopt(await startS3(), (s3) => s3.stop());
  const cold = s3Flags(s3);
  const authority = await makeAuthority();
  await Deno.writeTextFile(`${cwd}/ca.crt`, authority.pem);
  await writeCertified(`${cwd}/tls`, await certify(authority));
  const token = await setUpIssuer(cwd);
  const security = ["--tls-cert", "tls.crt", "--tls-key", "tls.key", "--auth-file", "auth.json"];
  await using server = await startServer({
    command: ["ursula"],
    args: ["--core-count", "2", "--raft-group-count", "4", ...security, ...cold.args],
    cwd,
    env: { ...env, ...cold.env },
  });
  using client = Deno.createHttpClient({ caCerts: [authority.pem] });
  const trusting = (request: Request) => fetch(request, { client });
  const call: Call = (method, path, body, type = "application/json") => {
    const headers = { authorization: `Bearer ${token}`, "content-type": type };
    return send(server.url + path, method, { headers, body }, trusting);
  };
  const ctlEnv = { ...env, ...cold.env, URSULA_TOKEN: token, NODE_EXTRA_CA_CERTS: "ca.crt" };
  const ctl = (...args: string[]) => run(cwd, ["ursulactl", ...args], ctlEnv);
  const nodes = [{ id: 1, http_url: server.url, admin_url: server.adminUrl }];
  await Deno.writeTextFile(`${cwd}/nodes.json`, JSON.stringify({ nodes }));

  assertStatus(await send(server.url + ACCOUNT, "GET", {}, trusting), 401);
  assert.equal(JSON.parse((await call("GET", "/__ursula/metrics")).text).commit, findCommit());
  await write(call);
  await ctl("flush-cold", "--all", "--config", "nodes.json");
  await ctl("backup", "--config", "nodes.json");
  await ctl("backup", "verify", `s3://${s3.bucket}`, "--cold-s3-endpoint", s3.endpoint);
  assertStatus(await call("POST", ACCOUNT, "-30"), 204);
  await server.kill();
  await server.restart();
  await read(call);
  assert.equal((await server.stop()).code, 0);
}

/** Writes `auth.json` with one issuer, and returns a JWT that may do everything. */
async function setUpIssuer(folder: string): Promise<string> {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const keys = [await exportJWK(publicKey)];
  await Deno.writeTextFile(`${folder}/keys.json`, JSON.stringify({ keys }));
  const issuer = { name: "login", issuer: "login", audience: "ursula", jwks_file: "keys.json" };
  const permissions = { scopes: ["read", "write", "admin"], buckets: ["*"] };
  await Deno.writeTextFile(`${folder}/auth.json`, authFileOf({}, [{ ...issuer, ...permissions }]));
  return await new SignJWT({ iss: "login", aud: "ursula", sub: "kim" })
    .setProtectedHeader({ alg: "ES256" }).setExpirationTime("1h").sign(privateKey);
}

async function write(call: Call): Promise<void> {
  assertStatus(await call("PUT", `/v1/stream${ACCOUNT}`, "250"), 201);
  const module = Uint8Array.from(await exampleModule("balance"));
  assertStatus(await call("PUT", `${ACCOUNT}/fold`, module, "application/wasm"), 201);

  const document = new Y.Doc();
  document.getText().insert(0, "A small bear");
  const update = framed([Y.encodeStateAsUpdate(document)]);
  assertStatus(await call("PUT", DOCUMENT, update, "application/octet-stream"), 201);
  assertStatus(await call("PUT", `${DOCUMENT}/fold`, '{"builtin":"yjs"}'), 201);
}

async function read(call: Call): Promise<void> {
  assert.equal((await call("GET", ACCOUNT)).text, "[250,-30]");
  assert.equal((await stateOf(call, ACCOUNT)).text, "220");
  const document = new Y.Doc();
  Y.applyUpdate(document, (await stateOf(call, DOCUMENT)).bytes);
  assert.equal(document.getText().toString(), "A small bear");
}

/** The first response can be 503 on a busy machine. */
async function stateOf(call: Call, path: string): Promise<Answer> {
  const get = () => call("GET", `${path}/state`);
  await eventually(async () => (await get()).status === 200, `${path} has a state`);
  return await get();
}
