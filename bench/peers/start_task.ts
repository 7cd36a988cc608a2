/**
 * Starts this server like `deno task start`, because that task's flags affect the results.
 *
 * @module
 */

import project from "../../deno.json" with { type: "json" };

const [program = "", ...args] = project.tasks.start.split(" ");

/** The program, and what precedes the server's own flags. */
export const START = { program, args } as const;
