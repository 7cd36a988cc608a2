import type { ContentKind } from "../messages/preview.ts";

/** The extension of a file with such content. */
export const EXTENSIONS: Readonly<Record<ContentKind, string>> = {
  json: "json",
  text: "txt",
  bytes: "bin",
};

/** Characters that some system refuses in a name, and invisible ones, which can disguise its type. */
const UNSAFE = /(?:[^\w.\P{ASCII}-]|[\p{C}\p{Z}])+/gu;

/** Returns a name for a file that every system allows, such as `runs-17-snapshot.json`. */
export function fileNameOf(title: string, extension: string): string {
  return `${title.replace(UNSAFE, "-").replace(/^[.-]+/, "") || "stream"}.${extension}`;
}

/** Lets the browser save a file. */
export function saveFile(name: string, content: BlobPart): void {
  const link = document.createElement("a");
  // With another type, the browser may change the name.
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}
