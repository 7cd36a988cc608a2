/** Tests of connections, with a server on Node. */

import { isLong } from "../long.ts";
import { onNode } from "./program.ts";

// Must be set before these modules are loaded.
Deno.env.set("URSULA_TEST_COMMAND", (await onNode()).join(" "));
await import("../http/transport/connections_test.ts");
if (isLong) {
  await import("../http/transport/handles_test.ts");
  await import("../http/transport/large_replies_test.ts");
  await import("../http/transport/tls_test.ts");
}
