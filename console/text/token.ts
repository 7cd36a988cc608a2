/**
 * Returns the access token in a pasted text, without `Bearer` and without anything invisible.
 *
 * @throws {Error} if it has quotes, or a character that a header can't have
 */
export function tokenIn(text: string): string {
  const token = text.replace(/\p{Default_Ignorable_Code_Point}/gu, "")
    .replace(/^\s*(Authorization:\s*)?Bearer\s/i, "")
    .replace(/[\s\p{Cc}]/gu, "");
  const [wrong] = /[^!-~]|["'`]/u.exec(token) ?? [];
  if (wrong === undefined) return token;
  throw new Error(
    `a token can't contain the character ${wrong} (only ASCII characters, and no quotes)`,
  );
}
