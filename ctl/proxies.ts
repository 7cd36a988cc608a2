/**
 * Proxies, CDNs and load balancers in front of a server, and which of their settings break streams.
 *
 * @module
 */

/** What can be wrong with a proxy. */
export type ProxyProblem =
  | "path"
  | "methods"
  | "request headers"
  | "response headers"
  | "address"
  | "visitor's address"
  | "query"
  | "caching"
  | "HEAD requests"
  | "large bodies"
  | "buffering"
  | "time limit";

/** Generic advice for each problem, used if there is none for the specific proxy. */
const REMEDIES: Readonly<Record<ProxyProblem, string>> = {
  path: "pass the path on as it is, without decoding it",
  methods: "allow GET, HEAD, PUT, POST, PATCH, DELETE and OPTIONS",
  "request headers": "pass on all request headers",
  "response headers": "pass on all response headers",
  address:
    "pass on the Host header, and set X-Forwarded-Proto; or start the server with --public-url",
  "visitor's address": "have the proxy set X-Forwarded-For, and name it in --trusted-proxy",
  query: "pass on the whole query, and make it a part of the cache key",
  caching: "turn the cache off, or let it respect Cache-Control",
  "HEAD requests": "let HEAD requests bypass the cache, or update all clients",
  "large bodies": "allow bodies of 32 MiB",
  buffering: "turn off buffering and compression of responses",
  "time limit": "allow responses that last for minutes, with up to 20 seconds of silence",
};

interface Proxy {
  readonly name: string;
  readonly isIn: (headers: Headers) => boolean;
  readonly remedies: Partial<Record<ProxyProblem, string>>;
}

const CLOUDFRONT_CACHE = "choose the cache policy CachingDisabled";
const CLOUDFRONT_REQUEST = "choose the origin request policy AllViewer";

/**
 * Known proxies, detected by response headers. Those that usually run closest to the client come
 * first, because they hide the proxies behind them.
 */
const PROXIES: readonly Proxy[] = [
  {
    name: "CloudFront",
    isIn: (headers) => headers.has("x-amz-cf-id"),
    remedies: {
      methods: "allow all seven HTTP methods in the behavior",
      "request headers": CLOUDFRONT_REQUEST,
      query: `${CLOUDFRONT_REQUEST}, and ${CLOUDFRONT_CACHE.replace("choose ", "")}`,
      caching: CLOUDFRONT_CACHE,
      buffering: "turn off Compress objects automatically",
      "time limit": "raise the origin's response timeout to 60 seconds",
    },
  },
  {
    name: "Cloudflare",
    isIn: (headers) => headers.has("cf-ray"),
    remedies: {
      caching: "add a cache rule for this host name: Bypass cache",
      query: "add a cache rule for this host name: Bypass cache",
      buffering: "turn off compression for this host name in the compression rules",
    },
  },
  {
    name: "nginx",
    isIn: (headers) => /nginx|openresty/i.test(headers.get("server") ?? ""),
    remedies: {
      path: "write proxy_pass without a path after the host",
      "visitor's address":
        "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; and name nginx in --trusted-proxy",
      caching: "proxy_cache off;",
      "HEAD requests": "proxy_cache_convert_head off; and add $request_method to proxy_cache_key",
      query: "use $request_uri in proxy_pass and proxy_cache_key",
      "large bodies": "client_max_body_size 32m;",
      buffering: "proxy_buffering off; gzip off;",
      "time limit": "proxy_read_timeout 2m;",
    },
  },
  {
    name: "Caddy",
    isIn: (headers) => /caddy/i.test(`${headers.get("server")} ${headers.get("via")}`),
    remedies: {
      buffering: "flush_interval -1 in reverse_proxy, and no encode for this site",
      "large bodies": "remove request_body, or raise its max_size",
      "time limit": "remove response_header_timeout, read_timeout and write_timeout",
    },
  },
];

/** Whether a response shows that it has passed a proxy. */
export function isFromProxy(headers: Headers): boolean {
  return headers.has("via") || PROXIES.some(({ isIn }) => isIn(headers));
}

/** Returns advice for a problem, specific to the proxy that sent these headers if known. */
export function remedyFor(problem: ProxyProblem, headers: Headers): string {
  const proxy = PROXIES.find(({ isIn }) => isIn(headers));
  const special = proxy?.remedies[problem];
  return special === undefined ? REMEDIES[problem] : `${proxy?.name}: ${special}`;
}
