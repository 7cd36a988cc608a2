/** Folds on one node, from outside. */

import { KINDS } from "../../folds/kinds.ts";
import { testStates } from "../../folds/property.ts";
import { isLong } from "../../long.ts";
import { Api, start } from "../client.ts";
import { TestFile } from "../test_file.ts";

/** Flushes most messages to cold storage soon. */
const COLD = [
  ...["--raft-group-count", "4", "--core-count", "1"],
  ...["--cold-flush-bytes", "4KiB", "--cold-flush-interval-ms", "20", "--cold-cache-bytes", "1MiB"],
];

const file = new TestFile();
const server = file.use(() => start({ args: COLD }));

for (const kind of KINDS) {
  file.test(`${kind.name}: the state contains all messages`, async () => {
    const api = new Api(server);
    const target = { send: api.send.bind(api), trouble: () => server().restart() };
    const effort = isLong ? { runs: 100, troubles: 10 } : { runs: 3, troubles: 10 };
    await testStates(target, kind, effort);
  });
}
