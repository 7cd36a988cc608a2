/**
 * What differs between the runtimes of the client.
 *
 * Most differences are those of React Native and Expo, whose globals have the standard names, but not
 * all of the standard behavior. No global is patched.
 *
 * @module
 */

import { CONTENT_TYPE, isBlob, isStream, joinBytes, toBytes, toText } from "./encoding/content.ts";

/**
 * How the errors of Deno, Node and Bun without a connection begin. Browsers have none. The rest of a
 * message proves nothing, because it can contain the URL, and so the name of a stream.
 */
const CONNECT_ERRORS =
  /^(client error \(Connect\)|(connect|getaddrinfo) E[A-Z]|Connect Timeout|Unable to connect)/;
const CONNECT_CODES = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/;
/** Node's error if a proxy refuses CONNECT. Its code is that of any abort. */
const TUNNEL_ERROR = /^Proxy response .*when HTTP Tunneling/;
/** The codes of Node and Bun for a rejected certificate. */
const CERTIFICATE_CODES =
  /^(CERT_|UNABLE_TO_|INVALID_(CA|PURPOSE)$|ERR_TLS_CERT_ALTNAME_)|SELF_SIGNED_CERT/;
/** Node's codes for a port without TLS, and those of `node:http` for a proxy that opens no tunnel. */
const HANDSHAKE_CODES = /^(ERR_SSL_WRONG_VERSION_NUMBER$|ERR_PROXY_)/;
/** Causes can form a cycle. */
const CAUSES_MAX = 8;
/** With 36 different characters, this is 113 bits. Each log entry has the id of its producer. */
const ID_LENGTH = 22;
/** What the Fetch standard allows in the value of a header. */
const HEADER_VALUE = /^[^\0\r\n\u0100-\uffff]*$/;
/** Android allows less, and reports the rest like a failure of the network. */
const APP_HEADER_VALUE = /^[\t -~]*$/;
/** Reasons that stand in for those of signals that have none. */
const DEFAULT_REASONS = new WeakMap<AbortSignal, Error>();
/** A content script outlives an update of its extension, but loses the extension's API then. */
const BEGAN_AS_CONTENT_SCRIPT = extendsForeignPage();

/** Whether the client runs in a React Native app, with or without Expo. */
export function isApp(): boolean {
  return Object(globalThis.navigator).product === "ReactNative";
}

/** Whether the client runs in a web page or an app, which has one user and few connections. */
export function isPage(): boolean {
  if (isApp()) return true;
  return !!globalThis.location && !Object(globalThis).process?.versions?.node;
}

/** Whether the client runs in an extension's content script, whose storage and channels are the site's. */
export function isContentScript(): boolean {
  return BEGAN_AS_CONTENT_SCRIPT || extendsForeignPage();
}

function extendsForeignPage(): boolean {
  const { chrome, browser } = Object(globalThis);
  // Sites that may send messages to an extension have a `runtime`, too, but without an id.
  const isExtension = !!(chrome?.runtime?.id ?? browser?.runtime?.id);
  return isExtension && !globalThis.location?.protocol.endsWith("-extension:");
}

/** Whether the client runs on Cloudflare Workers, where requests and timers end with their invocation. */
export function isCloudflare(): boolean {
  return globalThis.navigator?.userAgent?.startsWith("Cloudflare") ?? false;
}

/** Whether `fetch` has reported a network failure. In Jest, `instanceof` fails for its errors. */
export function isNetworkError(reason: unknown): boolean {
  const { name, message } = Object(reason);
  // Expo's `fetch` throws a plain `Error` without a code.
  return name === "TypeError" || (isApp() && /^fetch failed: /.test(message));
}

/** Whether an invocation has used up its requests, as Cloudflare Workers report it. No retry helps. */
export function isPlatformLimit(reason: unknown): boolean {
  const { message } = Object(reason);
  return typeof message === "string" && /\bToo many subrequests\b/.test(message);
}

/** Whether `fetch` has failed before there was a connection. */
export function wasNotSent(reason: unknown): boolean {
  // Android repeats a request on a new connection, and only reports the last failure.
  if (isApp()) return false;
  // A deeper failure to connect may be that of a second try, by a `fetch` that wraps another.
  if (isConnectError(Object(reason).cause ?? reason)) return true;
  const { code, message } = Object(deepestCauseOf(reason));
  return CERTIFICATE_CODES.test(code) || HANDSHAKE_CODES.test(code) || TUNNEL_ERROR.test(message);
}

/**
 * Whether Deno's `fetch` has failed to connect. If a connection that it has used before breaks, it
 * repeats the request on a new one, and only reports that failure.
 */
export function mayBeSecondTry(reason: unknown): boolean {
  return textOf(Object(reason).cause ?? reason).startsWith("client error (Connect)");
}

function isConnectError(reason: unknown): boolean {
  // Node has one error for each address of a host.
  const { errors, code } = Object(reason);
  if (Array.isArray(errors) && errors.length > 0) return errors.every(isConnectError);
  return CONNECT_CODES.test(code) || CONNECT_ERRORS.test(textOf(reason));
}

/** Returns a message such as `connect ECONNREFUSED 127.0.0.1:4437` in any runtime. */
export function causeOf(reason: unknown): string {
  return textOf(deepestCauseOf(reason));
}

/** Follows `cause` for at most `depth` steps, as long as it has a message or a code. */
export function deepestCauseOf(reason: unknown, depth: number = CAUSES_MAX): unknown {
  const { cause } = Object(reason);
  return depth > 0 && (cause?.message || cause?.code) ? deepestCauseOf(cause, depth - 1) : reason;
}

function textOf(reason: unknown): string {
  const { message, code } = Object(reason);
  return `${message || code || reason}`.replace(/^error sending request for url \(\S*\): /, "");
}

/** Returns an id that nobody else has. */
export function newId(): string {
  const bytes = new Uint8Array(ID_LENGTH);
  // `crypto.randomUUID()` only exists on pages with HTTPS, and React Native has no `crypto` at all.
  const random = globalThis.crypto?.getRandomValues?.(bytes) ??
    bytes.map(() => Math.random() * 256);
  return Array.from(random, (byte) => (byte % 36).toString(36)).join("");
}

/** Runs a function in an earlier async context, with its values of `AsyncLocalStorage`. */
export type InContext = <T>(call: () => Promise<T>) => Promise<T>;

/** Captures the current async context: the callback of a promise runs where it was added. */
export function captureContext(): InContext {
  const calls: (() => void)[] = [];
  let trigger = () => {};
  const arm = () => {
    new Promise<void>((resolve) => trigger = resolve).then(() => {
      arm();
      for (const call of calls.splice(0)) call();
    });
  };
  arm();
  return (call) =>
    new Promise((resolve) => {
      calls.push(() => resolve(call()));
      trigger();
    });
}

/** Returns the option of `fetch` that bypasses stale cache entries, if the runtime has it. */
export function revalidation(): Pick<RequestInit, "cache"> {
  // Cloudflare Workers throw for it unless their compatibility date is recent.
  const flags = Object(globalThis).Cloudflare?.compatibilityFlags;
  return isCloudflare() && !flags?.cache_no_cache_enabled ? {} : { cache: "no-cache" };
}

/** Returns the header that does the same in an app, where Expo's `fetch` ignores that option. */
export function revalidationHeaders(): Record<string, string> {
  return isApp() ? { "cache-control": "no-cache" } : {};
}

/** Returns the origin that CORS applies to. An app has none, even if Expo gives it a `location`. */
export function pageOrigin(): string | undefined {
  return isApp() ? undefined : globalThis.location?.origin;
}

/** Calls a function when an app returns to the foreground. Returns how to forget it. */
export function onAppReturn(call: () => void): (() => void) | undefined {
  // `AppState` gets its events from here. Importing it would break the bundles for other runtimes.
  const events = isApp() ? Object(globalThis).__rctDeviceEventEmitter : undefined;
  const subscription = events?.addListener?.("appStateDidChange", (event: unknown) => {
    if (Object(event).app_state === "active") call();
  });
  return subscription && (() => subscription.remove());
}

/** Returns a header's value as `fetch` sends it, or undefined if it can't be sent. */
export function headerValueOf(value: string): string | undefined {
  if (APP_HEADER_VALUE.test(value)) return value;
  // React Native's `Headers` neither trims nor checks values.
  const trimmed = value.replace(/^[\t\n\r ]+|[\t\n\r ]+$/g, "");
  return (isApp() ? APP_HEADER_VALUE : HEADER_VALUE).test(trimmed) ? trimmed : undefined;
}

/** Returns a `DOMException`, or an `Error` with the same name where that class is missing. */
export function namedError(name: string, message: string): Error {
  if (typeof DOMException === "function") return new DOMException(message, name);
  return Object.assign(new Error(message), { name });
}

/** Does `control.abort(reason)`. Up to React Native 0.86, that call drops the reason. */
export function abort(control: AbortController, reason?: unknown): void {
  const { signal } = control;
  if (!signal.aborted && !hasReason(signal)) {
    const value = reason === undefined ? defaultReason(signal) : reason;
    Object.defineProperty(signal, "reason", { value, configurable: true });
  }
  control.abort(reason);
}

/** Returns `signal.reason`, or an `AbortError` if the signal is aborted and has no such field. */
export function reasonOf(signal: AbortSignal | undefined): unknown {
  if (!signal?.aborted) return undefined;
  return hasReason(signal) ? signal.reason : defaultReason(signal);
}

/**
 * Does `signal.throwIfAborted()`, which React Native lacks up to 0.86.
 *
 * @throws {TypeError} if this is no signal, but for example its controller
 */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (!signal) return;
  if (signal.aborted) throw reasonOf(signal);
  if (!signal.addEventListener) throw new TypeError("the option signal must be an AbortSignal");
}

/**
 * Calls a function as soon as a signal, which is dispatching `abort`, has its final reason. Expo's
 * `AbortSignal.timeout()` and `any()` only set it after the event.
 */
export function whenReasonIsSet(signal: AbortSignal, call: () => void): void {
  if (hasReason(signal)) call();
  else Promise.resolve().then(call);
}

function hasReason(signal: AbortSignal): boolean {
  return "reason" in signal;
}

function defaultReason(signal: AbortSignal): Error {
  const reason = DEFAULT_REASONS.get(signal) ??
    namedError("AbortError", "the operation was aborted");
  DEFAULT_REASONS.set(signal, reason);
  return reason;
}

/** Does `blob.arrayBuffer()`, which React Native lacks. */
export async function readBlob(blob: Blob): Promise<Uint8Array<ArrayBuffer>> {
  if (typeof blob.arrayBuffer === "function") return new Uint8Array(await blob.arrayBuffer());
  return await new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(new Uint8Array(reader.result as ArrayBuffer));
    reader.onerror = () => reject(reader.error);
    // A slice has no type. React Native misreads a blob whose type has a comma, as codecs do.
    reader.readAsArrayBuffer(blob.slice(0, blob.size));
  });
}

/** Does `blob.stream()`, which React Native lacks. There, each piece has `length` bytes. */
export function piecesOf(
  blob: Blob,
  length: number,
): ReadableStream<Uint8Array> | AsyncIterable<Uint8Array> {
  return typeof blob.stream === "function" ? blob.stream() : slicesOf(blob, length);
}

async function* slicesOf(blob: Blob, length: number): AsyncGenerator<Uint8Array, void, void> {
  for (let at = 0; at < blob.size; at += length) yield await readBlob(blob.slice(at, at + length));
}

/** Returns `response.body`, or undefined if its `fetch` has no web streams, like React Native's. */
export function streamOf({ body }: Response): ReadableStream<Uint8Array> | null | undefined {
  return body === null || isStream(body) ? body : undefined;
}

/** Does `response.arrayBuffer()`. On Android, that takes a broken body for a complete one. */
export async function readResponse(response: Response): Promise<Uint8Array<ArrayBuffer>> {
  const stream = isApp() && streamOf(response);
  return stream ? await readStream(stream) : new Uint8Array(await response.arrayBuffer());
}

/**
 * Whether a body is shorter than announced. On Android, even its stream ends without an error if
 * the connection breaks before the first read.
 */
export function isCutOff(
  { headers }: { readonly headers: { get(name: string): string | null | undefined } },
  length: number,
): boolean {
  if (!isApp() || headers.get("content-encoding")) return false;
  return length < Number(headers.get("content-length"));
}

/**
 * Returns the headers of a request for a body whose format doesn't show whether it is complete.
 * Android removes the length of a compressed body, which {@linkcode isCutOff} needs.
 */
export function knownLengthHeaders(): Record<string, string> {
  return isApp() ? { "accept-encoding": "identity" } : {};
}

/** Whether a redirect has led to a response. Expo's `fetch` only shows that in the URL. */
export function wasRedirected(response: Response, requestedUrl: string): boolean {
  if (response.redirected) return true;
  return isApp() && !!response.url && response.url.split("?")[0] !== requestedUrl.split("?")[0];
}

/**
 * Does `request.arrayBuffer()`. React Native's `Request` fails for a form, and turns a stream or
 * one of Expo's files into the text `[object Object]`. This also corrects its content type.
 *
 * @param init what the request was created with
 */
export async function readRequest(
  request: Request,
  init: RequestInit | undefined,
): Promise<ArrayBuffer> {
  if (!("_bodyInit" in request)) return await request.arrayBuffer();
  const { _bodyInit: body, headers } = request;
  const { bytes, type } = await encodeBody(body);
  const hasOwnType = init?.body ? new Headers(init.headers).has(CONTENT_TYPE) : true;
  if (type && (!hasOwnType || !headers.has(CONTENT_TYPE))) headers.set(CONTENT_TYPE, type);
  else if (type === "" && !hasOwnType) headers.delete(CONTENT_TYPE);
  return bytes.slice().buffer;
}

/** The body of a request. */
interface EncodedBody {
  readonly bytes: Uint8Array;
  /** Empty for none. Missing if React Native's `Request` already has the right one. */
  readonly type?: string;
}

async function encodeBody(body: unknown): Promise<EncodedBody> {
  if (isBlob(body)) return { bytes: await readBlob(body), type: body.type };
  if (isStream(body)) return { bytes: await readStream(body), type: "" };
  if (body instanceof FormData) return await encodeForm(body);
  if (body instanceof ArrayBuffer) return { bytes: new Uint8Array(body) };
  if (ArrayBuffer.isView(body)) {
    return { bytes: new Uint8Array(body.buffer, body.byteOffset, body.byteLength) };
  }
  return { bytes: toBytes(`${body ?? ""}`) };
}

async function encodeForm(form: FormData): Promise<EncodedBody> {
  const boundary = newId();
  const quote = (name: string) => `"${name.replace(/["\r\n]/g, encodeURIComponent)}"`;
  const pieces: Uint8Array[] = [];
  for (const [name, value] of form) {
    const head = `--${boundary}\r\nContent-Disposition: form-data; name=${quote(name)}`;
    if (typeof value === "string") {
      pieces.push(toBytes(`${head}\r\n\r\n${value}\r\n`));
    } else if (isBlob(value)) {
      const type = `Content-Type: ${value.type || "application/octet-stream"}`;
      pieces.push(toBytes(`${head}; filename=${quote(value.name ?? "blob")}\r\n${type}\r\n\r\n`));
      pieces.push(await readBlob(value), toBytes("\r\n"));
    } else {
      throw new TypeError(`the form's field ${name} must be a string, a Blob or a File`);
    }
  }
  pieces.push(toBytes(`--${boundary}--\r\n`));
  return { bytes: joinBytes(pieces), type: `multipart/form-data; boundary=${boundary}` };
}

/**
 * Does `new Response(body, init)`. React Native's `Response` has no `body`, can't hold a stream, and
 * decodes bytes as Latin-1.
 */
export function createResponse(
  body: ReadableStream<Uint8Array> | Uint8Array<ArrayBuffer> | null,
  init: ResponseInit,
): Response {
  if ("body" in Response.prototype) return new Response(body, init);
  const response = new Response(null, init);
  if (body === null) return Object.assign(response, { body });
  let stream = body instanceof Uint8Array ? streamWith(body) : body;
  let isRead = false;
  const isUsed = () => isRead || stream.locked;
  const checkUnused = () => {
    if (isUsed()) throw new TypeError("the body of the response was already read");
  };
  const bytes = async () => {
    checkUnused();
    isRead = true;
    return await readStream(stream);
  };
  Object.defineProperties(response, { body: { get: () => stream }, bodyUsed: { get: isUsed } });
  // Its `json()` and `formData()` call `text()`.
  return Object.assign(response, {
    bytes,
    arrayBuffer: async () => (await bytes()).buffer,
    text: async () => toText(await bytes()),
    blob: async () => createBlob(await bytes(), response.headers.get(CONTENT_TYPE) ?? ""),
    clone(): Response {
      checkUnused();
      const [own, other] = stream.tee();
      stream = own;
      return Object.assign(createResponse(other, init), { url: response.url });
    },
  });
}

/** React Native's `Blob` only takes text. For other bytes, its constructor throws. */
function createBlob(bytes: Uint8Array<ArrayBuffer>, type: string): Blob {
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  const encoded = toBytes(text);
  const isText = encoded.length === bytes.length && encoded.every((byte, at) => byte === bytes[at]);
  return new Blob([isText ? text : bytes], { type });
}

function streamWith(bytes: Uint8Array): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start(controller) {
      controller.enqueue(bytes);
      controller.close();
    },
  });
}

async function readStream(stream: ReadableStream<Uint8Array>): Promise<Uint8Array<ArrayBuffer>> {
  const reader = stream.getReader();
  const chunks: Uint8Array[] = [];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    chunks.push(next.value);
  }
  return joinBytes(chunks);
}
