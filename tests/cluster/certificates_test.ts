/** What operators are told about certificates that would cut a node off, or do. */

import assert from "node:assert/strict";
import { ctl } from "../ctl/ctl.ts";
import { withOperatedCluster } from "../ctl/ctl_case.ts";
import {
  type CertificateOptions,
  certify,
  makeAuthority,
  writeCertified,
} from "../fixtures/certificates.ts";
import { eventually } from "../http/expect.ts";

Deno.test("a certificate that doesn't work in both directions is named in every round", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-certificates-" });
  const authority = await makeAuthority();
  await Deno.writeTextFile(`${folder}/ca.crt`, authority.pem);
  const issue = async (name: string, options?: CertificateOptions, by = authority) => {
    const files = await writeCertified(`${folder}/${name}`, await certify(by, options));
    return ["--cluster-tls-cert", files.certificate, "--cluster-tls-key", files.key];
  };
  const mode = (
    mode: string,
  ) => ["--cluster-tls-ca", `${folder}/ca.crt`, "--cluster-tls-mode", mode];
  const args = [...await issue("good"), ...mode("accept")];
  try {
    await withOperatedCluster({ groups: 2, cores: 1, args }, async (cluster, _, config) => {
      const node = cluster.node(2);
      const restart = async (more: readonly string[]) => {
        await node.kill();
        node.args = [...node.args, ...more];
        await node.launch();
      };
      const says = async (line: string, expected: RegExp) => {
        let last = { code: 0, stdout: "" };
        await eventually(async () => {
          last = await ctl([...line.split(" "), "--config", config]);
          return expected.test(last.stdout);
        }, `${line} says ${expected}`).catch(() => assert.match(last.stdout, expected));
        return last;
      };
      const reload = async (options?: CertificateOptions, by = authority) => {
        await issue("own", options, by);
        Deno.kill(node.server.pid, "SIGHUP");
      };

      await restart(await issue("own", { uses: ["server"] }));
      const lack = /node 1 rejects the certificate of node 2, which lacks .* clientAuth/;
      const { code, stdout } = await says("change tls", lack);
      assert.equal(code, 2);
      assert.doesNotMatch(stdout, /next:/);
      assert.match(await node.log(), /--cluster-tls-cert\) lacks .* clientAuth/);

      await restart(mode("prefer"));
      await says("status", /node 2 is locked out, because a certificate .*clientAuth/s);
      assert.match(await node.log(), /rejects the certificate of this node, which lacks/);

      await reload({ hosts: ["elsewhere.example"] });
      await says("change tls", /certificate of node 2, which is not valid for node 2's host/);
      await reload({}, await makeAuthority("another authority"));
      await says("change tls", /certificate of node 2, which is not signed by an authority/);
      await reload();
      assert.equal((await says("change tls", /round 2 of 3\nnext: on nodes 1 and 3/)).code, 0);

      await reload({ uses: ["server"] });
      await says("status", /Everything works.*uses an old version of a file: .*clientAuth/s);

      await restart([...await issue("own"), ...mode("require")]);
      await says("change tls", /node 2 is locked out, because the mode.*mode accept/s);
      await restart(mode("accept"));
      await cluster.ready();
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
