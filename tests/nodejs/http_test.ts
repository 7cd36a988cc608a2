/** Tests of connections, with a server on Node. */

import { isLong } from "../long.ts";
import { onNode } from "./program.ts";

// Must be set before these modules are loaded.
Deno.env.set("URSULA_TEST_COMMAND", (await onNode()).join(" "));
await import("../http/connections_test.ts");
if (isLong) {
  await import("../http/handles_test.ts");
  await import("../http/large_replies_test.ts");
  await import("../http/tls_test.ts");
}
