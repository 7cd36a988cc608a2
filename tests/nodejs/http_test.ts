/** Tests of connections, with a server on Node. */

import { onNode } from "./program.ts";

// Must be set before these modules are loaded.
Deno.env.set("URSULA_TEST_COMMAND", (await onNode()).join(" "));
await Promise.all([
  import("../http/connections_test.ts"),
  import("../http/handles_test.ts"),
  import("../http/large_replies_test.ts"),
  import("../http/tls_test.ts"),
]);
