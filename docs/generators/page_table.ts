/**
 * Replaces the first table below a heading of a page that has other text, too.
 *
 * @param heading text of a heading with `##`
 * @param head titles of the columns, which find the table
 * @throws Error if there is no such table
 */
export function withTable(page: string, heading: string, head: string[], rows: string[][]): string {
  const table = new RegExp(
    `(?<=^## ${heading}\\n(?:(?!#|\\| ${head[0]} ).*\\n)*)\\| ${
      head.join(" +\\| ")
    } +\\|\\n(?:\\|.*\\n)+`,
    "m",
  );
  if (!table.test(page)) throw new Error(`the page has no table below ${heading}`);
  const lines = [head, head.map(() => "-"), ...rows].map((cells) => `| ${cells.join(" | ")} |\n`);
  return page.replace(table, () => lines.join(""));
}
