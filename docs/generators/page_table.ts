/**
 * Replaces the first table below a heading of a page that has other text, too.
 *
 * @param heading text of a heading with `##` or `###`
 * @param head titles of the columns, which find the table
 * @param caption one line for below the table, in italics. It replaces the caption that is there.
 * @throws Error if there is no such table
 */
export function withTable(
  page: string,
  heading: string,
  head: string[],
  rows: string[][],
  caption?: string,
): string {
  const table = new RegExp(
    `(?<=^###? ${heading}\\n(?:(?!#|\\| ${head[0]} ).*\\n)*)\\| ${
      head.join(" +\\| ")
    } +\\|\\n(?:\\|.*\\n)+(?:\\n_.*_\\n)?`,
    "m",
  );
  if (!table.test(page)) throw new Error(`the page has no table below ${heading}`);
  const lines = [head, head.map(() => "-"), ...rows].map((cells) => `| ${cells.join(" | ")} |\n`);
  if (caption !== undefined) lines.push(`\n_${caption}_\n`);
  return page.replace(table, () => lines.join(""));
}
