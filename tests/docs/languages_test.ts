/** Tests the recipes for other languages. Installing the official clients needs a network. */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { isLong } from "../long.ts";
import { runExamples } from "./examples.ts";
import { missing } from "./programs.ts";

const PAGE = "docs/recipes/languages.md";
const INSTALL_MS_MAX = 900_000;

const START = `ursula --listen 127.0.0.1:5437 --admin-listen 127.0.0.1:5438 --core-count 1 \\
  --profile tiny --data-dir data >server.log 2>&1 & SERVER=$!
until curl -sf -o ready http://127.0.0.1:5437/readyz; do sleep 0.1; done`;
const RESTART = `kill $SERVER; wait $SERVER\n${START}`;
const post = (
  path: string,
  message: object,
) => `curl -f http://127.0.0.1:5437/${path} -H 'Content-Type: application/json' \\
  -d '${JSON.stringify(message)}'`;
const close = (path: string) =>
  `curl -f -X POST http://127.0.0.1:5437/${path} -H 'Stream-Closed: true'`;
const recreate = (path: string, messages: object[]) =>
  `curl -f -X DELETE http://127.0.0.1:5437/${path}\n${post(path, messages)} -X PUT`;
const example = (commands: readonly string[], prints?: string) =>
  `\n\`\`\`sh\n${commands.join("\n")}\n\`\`\`\n${prints ? `\`\`\`text\n${prints}\n\`\`\`\n` : ""}`;

/**
 * The first program continues, and a second one begins with the checkpoint. On a closed
 * stream, the program exits.
 */
const TOTAL = example([
  "until curl -sf -w '\\n' http://127.0.0.1:5437/shop/sales/checkpoint; do sleep 0.1; done",
  RESTART,
  post("shop/sales", { amount: 5 }),
  "grep -m 1 'total 12' <(tail -F total.log)",
  "head -n 2 <(./total)",
  close("shop/sales"),
  "timeout 20 ./total && echo exited",
], "7\ntotal 12\ntotal 7\ntotal 12\ntotal 7\ntotal 12\nexited");

/** While the program is stopped, a stream with the same offsets replaces its own. */
const RECREATED = example([
  recreate("shop/sales", [{ amount: 1 }]),
  "./total > again.log & AGAIN=$!",
  "grep -m 1 'total 1$' <(tail -F again.log)",
  // The first message ends its long-poll, so that its next request finds the new stream.
  "kill -STOP $AGAIN",
  post("shop/sales", { amount: 1 }),
  recreate("shop/sales", [{ amount: 9 }, { amount: 9 }, { amount: 9 }]),
  "kill -CONT $AGAIN",
  "grep -m 1 'total 27' <(tail -F again.log)",
], "total 1\ntotal 27");

/** A signature with the right form, time and key. */
const FORGED = example([
  `KID=$(curl -s $STREAMS/__ds/jwks.json | sed 's/.*"kid":"\\([^"]*\\)".*/\\1/')`,
  `curl -s http://127.0.0.1:8000/ -d '{}' \\`,
  `  -H "Webhook-Signature: t=$(date +%s),kid=$KID,ed25519=${"A".repeat(86)}"`,
], "not verified");

const WORKER = example([
  RESTART,
  post("v1/stream/orders", { item: "milk" }),
  "grep -m 1 milk <(tail -F worker.log)",
  "until [ $(cat offset) = 00000000000000000031 ]; do sleep 0.1; done",
  "kill $(jobs -p | grep -vx $SERVER)",
  post("v1/stream/orders", { item: "cups" }),
  close("v1/stream/orders"),
  "timeout 20 .venv/bin/python worker.py && echo exited",
  recreate("v1/stream/orders", [{ item: "tea" }, { item: "milk" }, { item: "cups" }, { item: 1 }]),
  "timeout 20 .venv/bin/python worker.py 2> error.log || grep -om 1 412 error.log | head -n 1",
], "packing milk\npacking cups\nexited\n412");

const RECIPES = [
  { heading: "Go", skipped: missing("Go 1.23"), more: FORGED + TOTAL + RECREATED },
  {
    heading: "The official Python client",
    skipped: missing("Python 3.15 with venv"),
    more: WORKER,
  },
];

for (const { heading, skipped, more } of RECIPES) {
  Deno.test({
    name: `"${heading}" in ${PAGE} works, also after restarts${skipped}`,
    // Building a program, or installing a client, takes longer than all other pages.
    ignore: !isLong || skipped !== "",
    async fn() {
      const sections = (await readProjectFile(PAGE)).split("\n## ");
      const section = sections.find((text) => text.startsWith(`${heading}\n`));
      assert.ok(section !== undefined, "the page has this section");
      const page = section
        .replaceAll("127.0.0.1:4437", "127.0.0.1:5437");
      await runExamples(example([START]) + page + more, `${PAGE}, ${heading}`, {
        blockMsMax: INSTALL_MS_MAX,
      });
    },
  });
}
