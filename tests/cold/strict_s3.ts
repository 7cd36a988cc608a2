/**
 * A small S3 server with Amazon's strict rules, which other stores don't have.
 *
 * | rule | source |
 * | --- | --- |
 * | a request with an old session token gets 400 `ExpiredToken` | https://docs.aws.amazon.com/AmazonS3/latest/API/API_Error.html |
 * | a bucket with Object Lock rejects uploads without a checksum | https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock-managing.html#object-lock-put-object |
 * | a busy store returns 503 `SlowDown` | https://docs.aws.amazon.com/AmazonS3/latest/userguide/ErrorBestPractices.html |
 * | completing an upload can fail after a 200 has started | https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html |
 * | newer buckets of some stores must be in the host name | https://www.alibabacloud.com/help/en/oss/user-guide/0002-00000059 |
 * | a bucket policy can reject uploads without encryption | https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html |
 * | all parts except the last one have at least 5 MiB | https://docs.aws.amazon.com/AmazonS3/latest/userguide/qfacts.html |
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";

/** The current rules, which tests can change. */
export interface S3Rules {
  /** The only valid session token. undefined accepts any. */
  sessionToken?: string;
  hasObjectLock?: boolean;
  /** Returns `SlowDown` for every request with this number. */
  busyEvery?: number;
  /** Whether the bucket must be in the host name. */
  isVirtual?: boolean;
  /** Encryption headers that uploads need. */
  encryption?: { readonly kind: string; readonly key?: string };
  /** Whether nothing can be deleted. */
  keepsAll?: boolean;
  /** A key that listings leave out. */
  unlisted?: string;
}

/** The server with one bucket. */
export interface StrictS3 {
  readonly endpoint: string;
  readonly bucket: string;
  readonly rules: S3Rules;
  /** By key. */
  readonly objects: ReadonlyMap<string, Uint8Array>;
  /** Number of requests, including rejected ones. */
  readonly asked: number;
  stop(): Promise<void>;
}

const BUCKET = "objects";

/** Starts a server on the loopback interface. */
export function startStrictS3(rules: S3Rules = {}): StrictS3 {
  const objects = new Map<string, Uint8Array>();
  const uploads = new Map<string, Uint8Array[]>();
  let asked = 0;

  const answer = async (request: Request): Promise<Response> => {
    const { method, headers } = request;
    const { pathname, searchParams } = new URL(request.url);
    const body = await request.bytes();
    asked++;
    const upload = uploads.get(searchParams.get("uploadId") ?? "");
    if (rules.busyEvery !== undefined && asked % rules.busyEvery === 0) {
      if (method === "POST" && upload !== undefined) return refusal(200, "InternalError");
      return refusal(503, "SlowDown", "Please reduce your request rate.");
    }
    const { sessionToken } = rules;
    if (sessionToken !== undefined && headers.get("x-amz-security-token") !== sessionToken) {
      return refusal(400, "ExpiredToken", "The provided token has expired.");
    }
    const inHost = new URL(request.url).hostname.startsWith(`${BUCKET}.`);
    if (rules.isVirtual && !inHost) return refusal(403, "SecondLevelDomainForbidden");
    const [, bucket, ...segments] = `${inHost ? `/${BUCKET}` : ""}${pathname}`.split("/");
    if (bucket !== BUCKET) return refusal(404, "NoSuchBucket");
    const key = decodeURIComponent(segments.join("/"));
    const begins = upload === undefined && (method === "PUT" || method === "POST");
    if (begins && !isEncrypted(headers, rules)) return refusal(403, "AccessDenied");
    if (rules.keepsAll && method === "DELETE") return refusal(403, "AccessDenied");
    if (method === "PUT") {
      const refused = sumRefusal(headers, body, rules.hasObjectLock === true);
      if (refused !== undefined) return refused;
      if (upload === undefined) objects.set(key, body);
      else upload[Number(searchParams.get("partNumber")) - 1] = body;
      return new Response(null, { headers: { etag: '"e"' } });
    }
    if (method === "POST" && upload === undefined) {
      uploads.set(String(asked), []);
      return xml(
        `<InitiateMultipartUploadResult><UploadId>${asked}</UploadId></InitiateMultipartUploadResult>`,
      );
    }
    if (method === "POST") {
      const isSmall = upload?.slice(0, -1).some(({ length }) => length < 5 << 20);
      if (isSmall) return refusal(400, "EntityTooSmall");
      objects.set(key, Buffer.concat(upload ?? []));
      return xml("<CompleteMultipartUploadResult></CompleteMultipartUploadResult>");
    }
    if (method === "DELETE") {
      if (upload === undefined) objects.delete(key);
      return new Response(null, { status: 204 });
    }
    return key === "" ? listing(objects, searchParams, rules) : found(objects.get(key), headers);
  };

  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, answer);
  return {
    endpoint: `http://127.0.0.1:${server.addr.port}`,
    bucket: BUCKET,
    rules,
    objects,
    get asked() {
      return asked;
    },
    stop: () => server.shutdown(),
  };
}

function isEncrypted(headers: Headers, { encryption }: S3Rules): boolean {
  return headers.get("x-amz-server-side-encryption") === (encryption?.kind ?? null) &&
    headers.get("x-amz-server-side-encryption-aws-kms-key-id") === (encryption?.key ?? null);
}

/** Returns the error for an upload with a wrong or missing checksum. */
function sumRefusal(headers: Headers, body: Uint8Array, isNeeded: boolean): Response | undefined {
  const md5 = headers.get("content-md5");
  const hasOther = [...headers.keys()].some((name) => name.startsWith("x-amz-checksum-"));
  if (md5 === null) {
    if (hasOther || !isNeeded) return undefined;
    const what = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests " +
      "with Object Lock parameters";
    return refusal(400, "InvalidRequest", what);
  }
  if (md5 === createHash("md5").update(body).digest("base64")) return undefined;
  return refusal(400, "BadDigest");
}

function listing(
  objects: ReadonlyMap<string, Uint8Array>,
  query: URLSearchParams,
  { unlisted }: S3Rules,
): Response {
  const prefix = query.get("prefix") ?? "";
  const delimiter = query.get("delimiter");
  const keys = [...objects.keys()].filter((key) => key.startsWith(prefix) && key !== unlisted)
    .sort();
  const folders = new Set<string>();
  const contents = keys.map((key) => {
    const end = delimiter === null ? -1 : key.indexOf(delimiter, prefix.length);
    if (end < 0) return `<Contents><Key>${key}</Key></Contents>`;
    const folder = key.slice(0, end + 1);
    if (folders.has(folder)) return "";
    folders.add(folder);
    return `<CommonPrefixes><Prefix>${folder}</Prefix></CommonPrefixes>`;
  }).join("");
  return xml(
    `<ListBucketResult><IsTruncated>false</IsTruncated>${contents}</ListBucketResult>`,
  );
}

function found(object: Uint8Array | undefined, headers: Headers): Response {
  if (object === undefined) return refusal(404, "NoSuchKey");
  const range = /^bytes=(\d+)-(\d+)$/.exec(headers.get("range") ?? "");
  if (range === null) return new Response(Buffer.from(object));
  const [from, to] = [Number(range[1]), Math.min(Number(range[2]), object.length - 1)];
  return new Response(Buffer.from(object.subarray(from, to + 1)), {
    status: 206,
    headers: { "content-range": `bytes ${from}-${to}/${object.length}` },
  });
}

/** Returns an error in the format of S3. */
export function refusal(status: number, code: string, message = "as it is"): Response {
  return xml(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`, status);
}

function xml(text: string, status = 200): Response {
  const headers = { "content-type": "application/xml" };
  return new Response(`<?xml version="1.0"?>${text}`, { status, headers });
}
