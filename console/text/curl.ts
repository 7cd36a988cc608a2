import { quoted } from "../../protocol/shell.ts";

/** A request that a user can repeat in a shell. */
export interface CurlRequest {
  readonly method?: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The body as text. */
  readonly data?: string;
  /** A file with the body. */
  readonly file?: string;
  /** Whether to print the response immediately, because it is endless. */
  readonly live?: boolean;
  /** Whether the server responds with a redirect. */
  readonly isRedirected?: boolean;
  /** A file for the response. An error isn't saved there. */
  readonly output?: string;
  /** Whether to read the token from the variable `TOKEN`. */
  readonly token?: boolean;
  /** Whether to write each option in its own line. */
  readonly inLines?: boolean;
}

/** Returns the `curl` command for a request. */
export function curlCommand(request: CurlRequest): string {
  const { url, headers = {}, data, file, live, isRedirected, output, token, inLines } = request;
  const byItself = data === undefined && file === undefined ? "GET" : "POST";
  const method = request.method ?? byItself;
  const first = ["curl"];
  if (live) first.push("-N");
  if (isRedirected) first.push("-L");
  if (method === "HEAD") first.push("-I");
  else if (method !== byItself) first.push("-X", method);
  const options = [[...first, quoted(url)].join(" ")];
  if (token) options.push('-H "Authorization: Bearer $TOKEN"');
  for (const [name, value] of Object.entries(headers)) {
    options.push(`-H ${quoted(`${name}: ${value}`)}`);
  }
  if (data !== undefined) options.push(`--data-raw ${quoted(data)}`);
  if (file !== undefined) options.push(`--data-binary ${quoted(`@${file}`)}`);
  if (output !== undefined) options.push(`--fail -o ${quoted(output)}`);
  return options.join(inLines ? " \\\n  " : " ");
}
