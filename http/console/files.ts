import { hash } from "node:crypto";
import {
  ADMIN_PREFIX,
  ALLOW,
  CACHE_CONTROL,
  CONTENT_SECURITY_POLICY,
  CONTENT_TYPE,
  ETAG,
  IF_NONE_MATCH,
} from "../../protocol/mod.ts";
import { accepts } from "../accept.ts";
import { matchesEtag } from "../etag.ts";
import { type HeaderMap, type Reply, respond, respondError } from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import { compressed } from "../transport/compress.ts";
import { SharedBody } from "../transport/shared_body.ts";

/** The path prefix of all console files. */
const PREFIX = `${ADMIN_PREFIX}/console/`;
const PAGE = "index.html";

/**
 * The page's Content Security Policy. It only allows loading from and connecting to this server,
 * and forbids framing, which prevents clickjacking.
 */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data: blob:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

/**
 * The Content Security Policy of the web worker that evaluates search expressions. It allows
 * no network access at all.
 */
const WORKER_POLICY = "default-src 'none'; script-src 'unsafe-eval'";

class ConsoleFile {
  readonly contentType: string;
  readonly policy: string;
  readonly text: string;
  #body: SharedBody | undefined;
  #etag: string | undefined;

  constructor(contentType: string, text: string, policy: string = POLICY) {
    this.contentType = contentType;
    this.policy = policy;
    this.text = text;
  }

  /** The file's content. Created lazily, as most nodes never serve it, and compressed once. */
  get body(): SharedBody {
    return this.#body ??= new SharedBody(new TextEncoder().encode(this.text), true);
  }

  get etag(): string {
    return this.#etag ??= `"${hash("sha256", this.text).slice(0, 32)}"`;
  }
}

let files: ReadonlyMap<string, ConsoleFile> | undefined;

/** Loads the files at the first request, because most threads never get one. */
async function loadFiles(): Promise<ReadonlyMap<string, ConsoleFile>> {
  const { default: texts } = await import("./page.json", { with: { type: "json" } });
  const script = "text/javascript; charset=utf-8";
  return files ??= new Map([
    [PAGE, new ConsoleFile("text/html; charset=utf-8", texts[PAGE])],
    ["app.js", new ConsoleFile(script, texts["app.js"])],
    ["search.js", new ConsoleFile(script, texts["search.js"], WORKER_POLICY)],
    ["style.css", new ConsoleFile("text/css; charset=utf-8", texts["style.css"])],
  ]);
}

/**
 * Caches the console page that the admin address serves. The page embeds the address for
 * clients (`clients`), so it is rebuilt if that changes.
 */
let operatorsPage: { readonly clients: string; readonly file: ConsoleFile } | undefined;

/** @param clients the client address: a port on this host, a full URL, or an empty string */
function pageForOperators(page: ConsoleFile, clients: string): ConsoleFile {
  if (operatorsPage?.clients !== clients) {
    const safe = clients.replace(/[&"<]/g, (character) => `&#${character.charCodeAt(0)};`);
    const text = page.text.replace(
      "<title>",
      `<meta name="clients" content="${safe}">\n    <title>`,
    );
    operatorsPage = { clients, file: new ConsoleFile(page.contentType, text) };
  }
  return operatorsPage.file;
}

/**
 * Maps `/` to the console's page for browsers. For other clients, `/` is the list of buckets, so
 * it is returned unchanged, like all other paths.
 *
 * @param path as in the request line, without the query
 */
export function consolePath(path: string, method: string, headers: HttpHeaders): string {
  if (path !== "/" || (method !== "GET" && method !== "HEAD")) return path;
  const accept = headers.get("accept");
  // Java's `HttpURLConnection` accepts `text/html` by default, but is no browser. It can be
  // recognized because it also lists `image/gif`.
  const isBrowser = accepts(accept, "text/html") && !accepts(accept, "image/gif");
  return isBrowser ? PREFIX + PAGE : path;
}

/**
 * Returns a file of the console, even if the cluster hasn't formed yet. Undefined if the path isn't
 * part of the console.
 *
 * @param clients at the admin address, returns the client address: a port, a URL, or ""
 */
export function handleConsole(
  path: string,
  request: HttpRequest,
  clients?: () => string,
): Promise<Reply> | undefined {
  const { method, headers } = request;
  const asked = consolePath(path, method, headers);
  if (!asked.startsWith(PREFIX)) return undefined;
  if (method !== "GET" && method !== "HEAD") {
    return Promise.resolve(respondError("method_not_allowed", { [ALLOW]: "GET, HEAD" }));
  }
  return consoleFile(asked.slice(PREFIX.length), request, clients);
}

/** `GET /__ursula/console/{name}` */
export async function consoleFile(
  name: string,
  request: HttpRequest,
  clients?: () => string,
): Promise<Reply> {
  const found = (files ?? await loadFiles()).get(name);
  if (found === undefined) return respondError("not_found");
  const isForOperators = name === PAGE && clients !== undefined;
  const file = isForOperators ? pageForOperators(found, clients()) : found;
  const headers: HeaderMap = {
    [CONTENT_TYPE]: file.contentType,
    [CONTENT_SECURITY_POLICY]: file.policy,
    "referrer-policy": "no-referrer",
  };
  if (name === PAGE) {
    // The page is also served at `/`, but only for some `Accept` headers (see `consolePath`).
    headers["vary"] = "accept";
    headers[CACHE_CONTROL] = "no-store";
    return respond(200, headers, file.body.bytes);
  }
  headers[CACHE_CONTROL] = "no-cache";
  headers[ETAG] = file.etag;
  if (matchesEtag(request.headers.get(IF_NONE_MATCH), file.etag)) return respond(304, headers);
  const body = await compressed(request, file.contentType, headers, file.body);
  return respond(200, headers, body instanceof SharedBody ? body.bytes : body);
}
