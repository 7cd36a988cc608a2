/** Returns a text as one word of a POSIX shell. Use it for each name in a suggested command. */
export function quoted(text: string): string {
  // zsh replaces a word that begins with `=`.
  return /^(?!=)[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * Like {@linkcode quoted}, for the shells of the system that the program runs on. cmd.exe only has
 * double quotes. A text that it or PowerShell would interpret even in those becomes a placeholder.
 */
export function quotedFor(isWindows: boolean, text: string): string {
  if (!isWindows) return quoted(text);
  if (/^[\w+=:./\\-]+$/.test(text)) return text;
  return /["“”„%$`\r\n]|\\$/.test(text) ? "…" : `"${text}"`;
}
