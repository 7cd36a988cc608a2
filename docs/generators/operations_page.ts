import { HEALTH_CODES } from "../../protocol/health/codes.ts";
import { withTable } from "./page_table.ts";

const PAGE = new URL("../../docs/operations.md", import.meta.url);

/** The text of `docs/operations.md` with the current table of health codes. */
export function operationsPage(): string {
  const rows = Object.entries(HEALTH_CODES).map(([code, { severity, meaning }]) => [
    `\`${code}\``,
    `\`${severity}\``,
    meaning,
  ]);
  return withTable(Deno.readTextFileSync(PAGE), "Health", ["Code", "Severity", "Meaning"], rows);
}
