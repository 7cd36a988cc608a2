/**
 * Opens a bucket in S3 or a compatible store.
 *
 * Only import this file where you need it, because it loads the SDK, which takes half a second.
 *
 * @module
 */

import type { S3Client } from "@aws-sdk/client-s3";
import type { LookupFunction } from "node:net";
import process from "node:process";
import { isSlowName, socketLookup } from "../../io/dns.ts";
import { type Clock, proxyFor, type Random } from "../../io/mod.ts";
import { type Credentials, S3Credentials } from "./s3_credentials.ts";
import { reportProgress } from "./s3_progress.ts";
import { S3Requests, Sha256 } from "./s3_requests.ts";
import { S3ColdStore } from "./s3_store.ts";
import type { ColdStore } from "./store.ts";

/** Whether URLs contain the bucket in the path or in the host name. */
export type S3AddressingStyle = "path" | "virtual";

/** Values of `x-amz-server-side-encryption`. */
export type S3Encryption = "AES256" | "aws:kms" | "aws:kms:dsse";

/** Bucket and credentials. */
export interface S3ColdStoreOptions {
  readonly bucket: string;
  /** Prefix of all keys, such as `a/b`. @default "" */
  readonly root?: string;
  /** The bucket's region. @default the SDK's default; `us-east-1` with an endpoint */
  readonly region?: string;
  /** URL of a compatible store. */
  readonly endpoint?: string;
  /** Where URLs have the bucket's name. @default `path` if `endpoint` is set */
  readonly addressingStyle?: S3AddressingStyle | undefined;
  /** How the store encrypts objects. @default the setting of the bucket */
  readonly encryption?: S3Encryption | undefined;
  /** KMS key for the encryption. @default the key of the bucket or account */
  readonly encryptionKey?: string | undefined;
  /**
   * Id of the access key. If set, {@linkcode secretAccessKey} is required, too.
   * @default the credentials that the SDK finds
   */
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
  readonly sessionToken?: string;
  readonly clock: Clock;
  readonly random: Random;
  /** For how long a request may make no progress. @default 30000 */
  readonly requestMsMax?: number;
  /** Timeout for connecting. @default 5000 */
  readonly connectMsMax?: number;
  /** How long to retry a request while S3 is unavailable. @default 10000 */
  readonly repeatMsMax?: number;
}

/**
 * Maximum length of the root prefix. S3 keys have up to 1,024 bytes, and Ursula needs half of them
 * for the rest of the key.
 */
const ROOT_BYTES_MAX = 500;
const REQUEST_MS_MAX = 30_000;
const CONNECT_MS_MAX = 5_000;
const REPEAT_MS_MAX = 10_000;

/**
 * Opens a bucket. Sends no requests yet.
 *
 * @throws RangeError if the root can't be in keys, or a part of the access key is missing
 */
export async function openS3ColdStore(options: S3ColdStoreOptions): Promise<ColdStore> {
  const root = (options.root ?? "").split("/").filter((segment) => segment !== "").join("/");
  const leadsElsewhere = root.split("/").some((segment) => segment === "." || segment === "..");
  if (leadsElsewhere || new TextEncoder().encode(root).length > ROOT_BYTES_MAX) {
    throw new RangeError(`not a valid key prefix: ${options.root}`);
  }
  const { accessKeyId, secretAccessKey, sessionToken, region, endpoint } = options;
  if ((accessKeyId === undefined) !== (secretAccessKey === undefined)) {
    throw new RangeError("set both the access key id and the secret access key, or neither");
  }
  const sdk = await import("@aws-sdk/client-s3");
  const isVirtual = options.addressingStyle === "virtual";
  // Only the SDK knows the host name, so capture it from the DNS lookup.
  let host = "";
  const lookup: LookupFunction = (hostname, ...rest) => {
    host = hostname;
    return socketLookup()(hostname, ...rest);
  };
  const { bucket, clock, random, requestMsMax = REQUEST_MS_MAX } = options;
  const credentials = new S3Credentials(
    accessKeyId !== undefined && secretAccessKey !== undefined
      ? () => Promise.resolve({ accessKeyId, secretAccessKey, sessionToken })
      : () => findCredentials(client),
    clock,
  );
  // `S3Requests` limits the connections, because the SDK counts a wait for one as time to connect.
  const agent = { keepAlive: true, maxSockets: Infinity, lookup, ...proxyOf(options) };
  const client: S3Client = new sdk.S3Client({
    ...FRESH_FILES,
    ...(endpoint === undefined
      ? { region, forcePathStyle: options.addressingStyle === "path" }
      : { endpoint, forcePathStyle: !isVirtual, region: region ?? "us-east-1" }),
    // `memoized` keeps the SDK from adding its own cache.
    credentials: Object.assign(() => credentials.get(), { memoized: true }),
    // Disable the SDK's retries, because `S3Requests` does its own.
    maxAttempts: 1,
    // Otherwise, the SDK would wait for `100 Continue`, which not all stores send and not all
    // proxies pass on (RFC 9110 section 10.1.1).
    expectContinueHeader: false,
    sha256: Sha256,
    // Requests are signed with the SHA-256 of their body, and blocks have their own checksums. Not
    // all compatible stores support the newer checksums of S3.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler: {
      connectionTimeout: options.connectMsMax ?? CONNECT_MS_MAX,
      // For the SDK's own requests, such as those to STS. `S3Requests` times out the others.
      requestTimeout: requestMsMax + CONNECT_MS_MAX,
      throwOnRequestTimeout: true,
      httpAgent: agent,
      httpsAgent: agent,
    },
  });
  const prefix = root === "" ? "" : `${root}/`;
  const name = `s3://${bucket}/${root}`.replace(/\/$/, "");
  const requests = new S3Requests({
    name,
    clock,
    random,
    requestMsMax,
    repeatMsMax: options.repeatMsMax ?? REPEAT_MS_MAX,
    renew: () => credentials.renew(),
    slowName: () => isSlowName(host) ? host : undefined,
  });
  reportProgress(client, (signal) => requests.timeoutOf(signal));
  const { encryption, encryptionKey } = options;
  const uploads = {
    ...encryption !== undefined && { ServerSideEncryption: encryption },
    ...encryptionKey !== undefined && { SSEKMSKeyId: encryptionKey },
  };
  return new S3ColdStore(sdk, client, { name, bucket, root: prefix, clock, requests, uploads });
}

/**
 * Makes the SDK read the credentials file each time it looks for credentials. Otherwise, it would
 * use the first content as long as the process runs. The client passes its configuration to the
 * default credential providers, which know this option.
 *
 * Source: the example of https://github.com/aws/aws-sdk-js-v3/pull/6086
 */
const FRESH_FILES = { ignoreCache: true };

/** Asks a new instance of the SDK's default chain, which has no cache and no pending lookup. */
async function findCredentials({ config }: S3Client): Promise<Credentials> {
  // Without this handler, requests for SSO would have no timeout.
  const clientConfig = { requestHandler: config.requestHandler };
  const chain = config.credentialDefaultProvider({
    ...config,
    parentClientConfig: config,
    clientConfig,
  });
  return await chain({ callerClientConfig: config });
}

/** The proxy for the bucket, as an option for Node's HTTP agents. */
function proxyOf({ bucket, region, endpoint, addressingStyle }: S3ColdStoreOptions) {
  const { env } = process;
  const place = region ?? env.AWS_REGION ?? "us-east-1";
  const url = endpoint === undefined
    ? `https://${bucket}.s3.${place}.amazonaws.com`
    : addressingStyle === "virtual"
    ? endpoint.replace("://", `://${bucket}.`)
    : endpoint;
  // A bucket can't be prefixed to an IP address, so the SDK then uses the plain endpoint.
  const proxy = proxyFor(URL.canParse(url) ? url : endpoint ?? url, env);
  return proxy === undefined ? {} : { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } };
}
