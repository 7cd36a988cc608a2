import { certify, makeAuthority } from "../fixtures/certificates.ts";
import { assertPassesOnNode } from "./program.ts";

Deno.test("with HTTP/2 on Node, a connection outlasts many reads that replace others", async () => {
  const authority = await makeAuthority();
  const plan = { tls: await certify(authority), ca: authority.pem };
  await assertPassesOnNode("replaced_reads_check.ts", [], [JSON.stringify(plan)]);
});

Deno.test("with HTTP/2 on Node, each response is whole before a reset stops its upload", async () => {
  const authority = await makeAuthority();
  const plan = { tls: await certify(authority), ca: authority.pem };
  await assertPassesOnNode("http2_check.ts", [], [JSON.stringify(plan)]);
});
