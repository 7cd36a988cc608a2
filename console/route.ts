import { isStreamName } from "../client/encoding/path.ts";
import type { FeedStart } from "./messages/feed.ts";
import { createStore } from "./ui/store.ts";

/** The current page. It is in the URL after `#`, so that you can bookmark and share it. */
export type Route =
  | { readonly page: "buckets" }
  | { readonly page: "bucket"; readonly bucket: string; readonly find: string }
  | {
    readonly page: "stream";
    readonly bucket: string;
    readonly stream: string;
    readonly from: FeedStart;
    /** What messages have to contain, or an expression that is true for them. */
    readonly find?: string | undefined;
    readonly beside?: SidePanel | undefined;
    /** Whether to show the messages as a conversation. */
    readonly isText?: boolean | undefined;
  }
  | {
    readonly page: "find";
    readonly bucket: string;
    readonly prefix: string;
    readonly find: string;
  }
  | { readonly page: OperatorPage };

/**
 * What is shown next to a stream's messages: a message at an offset, the state of its fold, its
 * snapshot, its checkpoint, or information about the stream. On a phone, this covers the list.
 */
export type SidePanel = number | typeof NAMED_PANELS[number];
const NAMED_PANELS = ["state", "snapshot", "checkpoint", "details"] as const;

/** Pages that only exist at the address for operators. */
export type OperatorPage = typeof OPERATOR_PAGES[number];
export const OPERATOR_PAGES = [
  "busy",
  "senders",
  "cluster",
  "groups",
  "storage",
  "subscriptions",
  "folds",
] as const;

/** The current page. */
export const route = createStore<Route>(parseRoute(location.hash));
addEventListener("hashchange", () => {
  clearTimeout(replacing);
  route.value = parseRoute(location.hash);
});

/** Parses the part of a URL after `#`. */
export function parseRoute(hash: string): Route {
  const [path = "", search = ""] = hash.replace(/^#\/?/, "").split("?");
  const query = new URLSearchParams(search);
  const [page, bucket, stream] = path.split("/").map(decode);
  const operatorPage = OPERATOR_PAGES.find((name) => name === page);
  if (operatorPage !== undefined) return { page: operatorPage };
  // A link can have any text, but requests for a name such as `..` would reach other routes.
  const isValid = bucket && !bucket.includes("/") && isStreamName(`${bucket}/${stream || "a"}`);
  if (!isValid) return { page: "buckets" };
  if (page === "find") {
    return { page, bucket, prefix: query.get("prefix") ?? "", find: query.get("find") ?? "" };
  }
  if (page !== "buckets") return { page: "buckets" };
  if (!stream) return { page: "bucket", bucket, find: query.get("find") ?? "" };
  const from = query.get("from") ?? "newest";
  const start = from === "oldest" ? from : /^\d+$/.test(from) ? Number(from) : "newest";
  const find = query.get("find") || undefined;
  const view = { find, beside: besideOf(query), ...query.has("text") && { isText: true } };
  return { page: "stream", bucket, stream, from: start, ...view };
}

function besideOf(query: URLSearchParams): SidePanel | undefined {
  const message = query.get("message") ?? "";
  if (/^\d+$/.test(message)) return Number(message);
  return NAMED_PANELS.find((name) => query.has(name));
}

/** Returns the part of a URL after `#` for a page. */
export function hashOf(to: Route): string {
  switch (to.page) {
    case "buckets":
      return "#/";
    case "bucket": {
      const query = to.find === "" ? "" : `?find=${encode(to.find)}`;
      return `#/buckets/${encode(to.bucket)}${query}`;
    }
    case "find":
      return `#/find/${encode(to.bucket)}?prefix=${encode(to.prefix)}&find=${encode(to.find)}`;
    case "stream": {
      const { from, find, beside, isText } = to;
      const query = [
        from === "newest" ? "" : `from=${from}`,
        find ? `find=${encode(find)}` : "",
        isText ? "text" : "",
        typeof beside === "number" ? `message=${beside}` : beside ?? "",
      ].filter((part) => part !== "").join("&");
      const path = `#/buckets/${encode(to.bucket)}/${encode(to.stream)}`;
      return query === "" ? path : `${path}?${query}`;
    }
    default:
      return `#/${to.page}`;
  }
}

/** The page of a stream. @param path such as `demo/events` */
export function routeOfStream(path: string): Route & { readonly page: "stream" } {
  const end = path.indexOf("/");
  return {
    page: "stream",
    bucket: path.slice(0, end),
    stream: path.slice(end + 1),
    from: "newest",
  };
}

/** Browsers only allow a few changes of the URL per second. */
const REPLACE_MS = 200;
let replacing: ReturnType<typeof setTimeout> | undefined;

/** Opens a page. With `replace`, the back button skips the current one. */
export function goTo(to: Route, replace = false): void {
  clearTimeout(replacing);
  const before = hashOf(route.value);
  if (!replace) {
    write();
    history.pushState({ before }, "", hashOf(to));
  }
  route.value = to;
  if (replace) replacing = setTimeout(write, REPLACE_MS);
}

/** Returns to a page, usually the previous one. The back button then skips the current one. */
export function returnTo(to: Route): void {
  if (history.state?.before !== hashOf(to)) return goTo(to, true);
  // A later write would cancel the way back, or change the address of the previous page.
  clearTimeout(replacing);
  write();
  history.back();
}

function write(): void {
  history.replaceState(history.state, "", hashOf(route.value));
}

function encode(text: string): string {
  return encodeURIComponent(text.toWellFormed());
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
