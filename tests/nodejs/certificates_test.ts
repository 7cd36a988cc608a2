/** The long run repeats the tests of certificates between nodes, with servers on Node. */

import { isLong } from "../long.ts";
import { onNode } from "./program.ts";

if (isLong) {
  // Must be set before this module is loaded.
  Deno.env.set("URSULA_TEST_COMMAND", (await onNode()).join(" "));
  await import("../cluster/certificates_test.ts");
}
