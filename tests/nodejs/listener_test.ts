import assert from "node:assert/strict";
import { certify, makeAuthority } from "../fixtures/certificates.ts";
import { ON_DENO, onNode } from "./program.ts";

/** With these limits of open files, a listener has one socket, or many. */
const [FEW_HANDLES, MANY_HANDLES] = [1_024, 65_536];

async function check([program = "", ...start]: readonly string[], plan: object): Promise<void> {
  const args = start.map((arg) => arg.replace(/mod\.ts$/, "tests/nodejs/listener_checks.ts"));
  const { success, stderr } = await new Deno.Command(program, {
    args: [...args, JSON.stringify(plan)],
  }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
}

Deno.test({
  name: "a burst of connections doesn't take a turn of the event loop for each",
  ignore: Deno.build.os !== "linux",
  fn: async () => await check(await onNode(), { check: "burst", handlesMax: MANY_HANDLES }),
});

Deno.test({
  name: "the parts of a response over HTTPS don't wait for a delayed ACK",
  ignore: Deno.build.os !== "linux",
  async fn() {
    const authority = await makeAuthority();
    const plan = { check: "no delay", tls: await certify(authority), ca: authority.pem };
    await check(await onNode(), { ...plan, handlesMax: FEW_HANDLES });
    await check(await onNode(), { ...plan, handlesMax: MANY_HANDLES });
    await check(ON_DENO, { ...plan, handlesMax: MANY_HANDLES });
  },
});

Deno.test({
  name: "on Node, a response only counts as sent once its client has read it or has left",
  ignore: Deno.build.os !== "linux",
  fn: async () => await check(await onNode(), { check: "completion", handlesMax: FEW_HANDLES }),
});
