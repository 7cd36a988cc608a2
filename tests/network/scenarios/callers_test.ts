/** Who can use a server without tokens. `http/public_callers_test.ts` has the rules. */

import assert from "node:assert/strict";
import { createNode } from "../../../mod.ts";
import { networkTest } from "../network_case.ts";
import { PORTS } from "../node.ts";

/** Reserved for documentation, and so outside all private networks. */
const [SERVER, STRANGER] = ["203.0.113.1", "203.0.113.7"];
const SMALL = { raftMemory: true, cores: 2, raftGroupCount: 2, logLevel: "error" } as const;

networkTest(import.meta, "without tokens, a public address needs an option", async (network) => {
  const other = await network.add();
  await network.local.run("ip", "address", "add", `${SERVER}/24`, "dev", "bridge0");
  await other.run("ip", "address", "add", `${STRANGER}/24`, "dev", "eth0");
  const outside = `http://${SERVER}:${PORTS.client}`;
  const inside = `http://${network.local.address}:${PORTS.client}`;
  const ask = (url: string, ...flags: string[]) =>
    other.run("curl", "--silent", "--write-out", " %{http_code}", ...flags, url);
  const listen = `[::]:${PORTS.client}`;

  const node = await createNode({ ...SMALL, listen });
  await node.listen();
  // Each request has its own connection, so they reach all shards.
  for (let connection = 0; connection < 10; connection++) {
    const text = await ask(`${outside}/`, "--header", "X-Forwarded-For: 10.0.0.1");
    assert.match(text, /address_forbidden.*--auth-file.*--allow-public-callers.* 403$/s);
  }
  assert.match(await ask(`${outside}/readyz`), / 200$/);
  assert.match(await ask(`${inside}/`, "--header", `X-Forwarded-For: ${STRANGER}`), / 200$/);
  assert.equal((await fetch(`${outside}/`, { method: "HEAD" })).status, 200, "its own address");
  await node.close();

  for (const option of [{ allowPublicCallers: true }, { trustedProxies: [STRANGER] }]) {
    const open = await createNode({ ...SMALL, listen, ...option });
    await open.listen();
    assert.match(await ask(`${outside}/`), / 200$/);
    await open.close();
  }
});
