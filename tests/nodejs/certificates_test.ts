/** Tests of certificates between nodes, with servers on Node. */

import { onNode } from "./program.ts";

// Must be set before this module is loaded.
Deno.env.set("URSULA_TEST_COMMAND", (await onNode()).join(" "));
await import("../cluster/certificates_test.ts");
