/** Importing this enables the assertions of `stream/` in the thread. @module */

import { INVARIANTS } from "../stream/invariant.ts";

INVARIANTS.isEnabled = true;
