import { quoted } from "../../protocol/shell.ts";

/** Languages of programs that print the existing messages of a stream, and then each new one. */
export const LANGUAGES = ["curl", "JavaScript", "Python"] as const;
/** One of {@linkcode LANGUAGES}. */
export type Language = typeof LANGUAGES[number];

/**
 * Returns a program that needs no libraries. It reads with long-polls until the stream is closed.
 *
 * @param url URL of the stream
 * @param token whether the server needs an access token, from the variable `TOKEN`
 * @param from the offset to start at
 */
export function programOf(language: Language, url: string, token: boolean, from = "-1"): string {
  const literal = JSON.stringify(url);
  if (language === "curl") {
    const header = token ? '-H "Authorization: Bearer $TOKEN" ' : "";
    return `curl -N ${header}${quoted(`${url}?last=10&live=sse`)}`;
  }
  if (language === "JavaScript") {
    const options = token ? ", { headers }" : "";
    return `const url = ${literal};
${token ? "const headers = { authorization: `Bearer ${process.env.TOKEN}` };\n" : ""}\
let offset = "${from}";
let closed = false;
while (!closed) {
  const response = await fetch(
    \`\${url}?offset=\${offset}&live=long-poll\`${options},
  );
  if (!response.ok) throw new Error(await response.text());
  offset = response.headers.get("stream-next-offset");
  closed = response.headers.has("stream-closed");
  const text = await response.text();
  if (text) console.log(text);
}`;
  }
  return `${token ? "import os\n" : ""}from urllib.request import Request, urlopen

url = ${literal}
headers = {${token ? `"Authorization": f"Bearer {os.environ['TOKEN']}"` : ""}}
offset, closed = "${from}", False
while not closed:
    query = f"?offset={offset}&live=long-poll"
    with urlopen(Request(url + query, headers=headers)) as response:
        offset = response.headers["stream-next-offset"]
        closed = "stream-closed" in response.headers
        text = response.read().decode()
    if text:
        print(text)`;
}
