/** Tests that are specific to S3. See `contract_test.ts` for other tests of cold stores. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { SystemClock } from "../../io/clock.ts";
import { type Clock, pause } from "../../io/mod.ts";
import { systemRandom } from "../../io/random.ts";
import { hasRealS3, realS3, type S3Server, startS3 } from "../../tests/cold/s3_servers.ts";
import { refusal, startStrictS3, type StrictS3 } from "../../tests/cold/strict_s3.ts";
import { certify, makeAuthority } from "../../tests/fixtures/certificates.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import type { ColdErrorKind } from "./store.ts";
import { openS3ColdStore, type S3ColdStoreOptions } from "./s3.ts";
import { PART_BYTES } from "./s3_store.ts";
import type { ColdStore } from "./store.ts";
import { failsWith, patterned } from "../../tests/cold/expectations.ts";

const KEY = "f/3/a.object";
/** Returns the response to a request, or undefined to never respond. */
type Answer = (request: Request, body: Uint8Array) => Response | Promise<Response> | undefined;

async function withStore(
  options: Omit<S3ColdStoreOptions, "clock" | "random"> & { readonly clock?: Clock },
  work: (store: ColdStore) => Promise<void>,
): Promise<void> {
  const clock = new SystemClock();
  // Repeated requests are tested in `s3_requests_test.ts`.
  const io = { clock, random: systemRandom };
  const store = await openS3ColdStore({ repeatMsMax: 0, ...io, ...options });
  try {
    await work(store);
  } finally {
    store.close();
    clock.close();
  }
}

/** A store whose server responds as the test decides. */
async function withAnswers(
  response: Answer,
  work: (store: ColdStore) => Promise<void>,
  options: Partial<S3ColdStoreOptions> = {},
): Promise<void> {
  const ending = new AbortController();
  const server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", signal: ending.signal, onListen: () => {} },
    async (request) => {
      const body = await request.bytes();
      return await (response(request, body) ?? new Promise<Response>((resolve) => {
        ending.signal.addEventListener("abort", () => resolve(new Response()));
      }));
    },
  );
  const endpoint = `http://127.0.0.1:${server.addr.port}`;
  const keys = { accessKeyId: "a", secretAccessKey: "b" };
  try {
    await withStore({ bucket: "objects", endpoint, ...keys, ...options }, work);
  } finally {
    ending.abort();
    await server.finished;
  }
}

/** Tests that run at the same time have the same environment, and use local servers. */
const NO_PROXY = "127.0.0.1";

/** Runs `work` with these environment variables. undefined removes one. */
async function withEnvironment(
  variables: Readonly<Record<string, string | undefined>>,
  work: () => Promise<void>,
): Promise<void> {
  const before = Object.keys(variables).map((name) => [name, Deno.env.get(name)] as const);
  const set = (name: string, value: string | undefined) =>
    value === undefined ? Deno.env.delete(name) : Deno.env.set(name, value);
  try {
    for (const [name, value] of Object.entries(variables)) set(name, value);
    await work();
  } finally {
    for (const [name, value] of before) set(name, value);
  }
}

/** One request of each kind whose response has a body. */
const EVERYTHING: ((store: ColdStore) => Promise<unknown>)[] = [
  (store) => store.put(KEY, 3, [patterned(3)]),
  (store) => store.put(KEY, 20 << 20, [new Uint8Array(20 << 20)]),
  (store) => store.get(KEY, 0, 3),
  (store) => store.delete(KEY),
  (store) => store.list("f/")[Symbol.asyncIterator]().next(),
];

Deno.test("S3 store turns responses into errors", async () => {
  const rows: [status: number, code: string, kind: ColdErrorKind, words: RegExp][] = [
    [403, "InvalidAccessKeyId", "denied", /does not know the access key id/],
    [403, "SignatureDoesNotMatch", "denied", /secret access key does not match/],
    [403, "AccessDenied", "denied", /do not allow this request/],
    [400, "ExpiredToken", "denied", /token has expired/],
    [400, "AuthorizationHeaderMalformed", "denied", /region/],
    [301, "PermanentRedirect", "denied", /another region/],
    [403, "RequestTimeTooSkewed", "unavailable", /clock of this machine/],
    [404, "NoSuchBucket", "no_bucket", /create the bucket/],
    [503, "SlowDown", "unavailable", /SlowDown/],
    [500, "InternalError", "unavailable", /InternalError/],
    [429, "TooManyRequests", "unavailable", /429/],
    [400, "ThrottlingException", "unavailable", /Throttling/],
    [507, "XMinioStorageFull", "full", /StorageFull/],
    [400, "SomethingNew", "denied", /SomethingNew: as it is: 400/],
  ];
  for (const [status, code, kind, words] of rows) {
    await withAnswers(() => refusal(status, code), async (store) => {
      for (const ask of EVERYTHING) {
        const error = await failsWith(kind, ask(store));
        assert.match(error.message, words);
        assert.match(error.message, /^s3:\/\/objects: f\/\S*: /);
        assert.ok(!error.message.includes("\n"));
      }
    });
  }
});

/** A store on a server that is as strict as Amazon's. */
async function withStrict(
  work: (store: ColdStore, server: StrictS3) => Promise<void>,
  options: Partial<S3ColdStoreOptions> = {},
): Promise<void> {
  const server = startStrictS3();
  const { endpoint, bucket } = server;
  const keys = { accessKeyId: "a", secretAccessKey: "b" };
  try {
    await withStore({ endpoint, bucket, ...keys, ...options }, (store) => work(store, server));
  } finally {
    await server.stop();
  }
}

Deno.test("S3 store repeats requests if the server is busy", async () => {
  await withStrict(async (store, { rules, objects }) => {
    const large = patterned(20 << 20);
    rules.busyEvery = 2;
    await store.put(KEY, large.length, [large]);
    assert.equal(objects.get(KEY)?.length, large.length);
    for (let at = 0; at < 3; at++) {
      assert.deepEqual(await store.get(KEY, at, 3), large.subarray(at, at + 3));
      assert.deepEqual(await Array.fromAsync(store.list("f/")), [KEY]);
    }
    for (const length of [3, 4]) await store.put(KEY, length, [patterned(length)]);
    assert.deepEqual(objects.get(KEY), patterned(4));
  }, { repeatMsMax: 10_000 });
});

Deno.test("S3 store uploads to a bucket with Object Lock", async () => {
  await withStrict(async (store, server) => {
    server.rules.hasObjectLock = true;
    const large = patterned(20 << 20);
    await store.put(KEY, 3, [patterned(3)]);
    const { asked } = server;
    await store.put("f/3/b.object", large.length, [large]);
    assert.equal(server.asked - asked, 5, "it has learnt that at the first upload");
    assert.deepEqual(server.objects.get("f/3/b.object"), Buffer.from(large));
  });
});

Deno.test("S3 store requests encryption for each upload", async () => {
  const large = [new Uint8Array(20 << 20)];
  for (const key of [undefined, "a-key"]) {
    const encryption = key === undefined ? "AES256" : "aws:kms";
    const works = async (store: ColdStore, { rules }: StrictS3) => {
      rules.encryption = { kind: encryption, ...key !== undefined && { key } };
      await store.put(KEY, 3, [patterned(3)]);
      await store.put(KEY, 20 << 20, large);
      assert.equal((await store.get(KEY, 0, 3)).length, 3);
    };
    await withStrict(works, { encryption, encryptionKey: key });
    await withStrict((store, server) => failsWith("denied", works(store, server)).then(() => {}));
  }
});

Deno.test("S3 store puts the bucket in the host name if the server needs that", async () => {
  const server = startStrictS3({ isVirtual: true });
  const keys = { accessKeyId: "a", secretAccessKey: "b" };
  const endpoint = "http://s3.invalid";
  const variables = { HTTP_PROXY: server.endpoint, NO_PROXY };
  await withEnvironment(variables, async () => {
    const options = { bucket: server.bucket, endpoint, ...keys };
    await withStore(options, async (store) => {
      const { message } = await failsWith("denied", store.put(KEY, 3, [patterned(3)]));
      assert.match(message, /set --cold-s3-addressing-style virtual: SecondLevelDomainForbidden/);
    });
    await withStore({ ...options, addressingStyle: "virtual" }, async (store) => {
      await store.put(KEY, 3, [patterned(3)]);
      assert.deepEqual(await Array.fromAsync(store.list("f/")), [KEY]);
    });
  });
  await server.stop();
});

Deno.test("S3 store finds out why a HEAD request was rejected, which has no body", async () => {
  const rows = [
    ["InvalidAccessKeyId", 403, /does not know the access key/],
    ["ExpiredToken", 400, /token has expired/],
  ] as const;
  for (const [code, status, words] of rows) {
    await withAnswers(() => refusal(status, code), async (store) => {
      assert.match((await failsWith("denied", store.stat(KEY))).message, words);
    });
  }
  // Only this request is rejected.
  const response: Answer = ({ method }) =>
    method === "HEAD" ? refusal(403, "AccessDenied") : new Response(
      "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>",
    );
  await withAnswers(response, async (store) => {
    const { message } = await failsWith("denied", store.stat(KEY));
    assert.match(message, /: the credentials do not allow this request for this bucket: 403$/);
  });
});

Deno.test("S3 store reads renewed credentials from the shared file", async () => {
  const place = await Deno.makeTempDir();
  const file = `${place}/credentials`;
  const write = (token: string) =>
    Deno.writeTextFile(
      file,
      `[default]\naws_access_key_id = a\naws_secret_access_key = b\naws_session_token = ${token}\n`,
    );
  const variables = {
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
    AWS_PROFILE: undefined,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_SHARED_CREDENTIALS_FILE: file,
    AWS_CONFIG_FILE: `${place}/config`,
  };
  await write("first");
  await withEnvironment(variables, () =>
    withStrict(async (store, { rules }) => {
      rules.sessionToken = "first";
      await store.put(KEY, 3, [patterned(3)]);
      rules.sessionToken = "second";
      assert.match((await failsWith("denied", store.get(KEY, 0, 3))).message, /token has expired/);
      await write("second");
      assert.deepEqual(await store.get(KEY, 0, 3), patterned(3));
      await write("third");
      rules.sessionToken = "third";
      await store.put(KEY, 3, [patterned(3)]);
    }, { accessKeyId: undefined, secretAccessKey: undefined }));
  await Deno.remove(place, { recursive: true });
});

/** A server that accepts one upload and sends nothing before its end. */
async function takeSilently(connection: Deno.Conn): Promise<void> {
  const piece = new Uint8Array(1 << 20);
  let [head, missing] = ["", Infinity];
  while (missing > 0) {
    const length = await connection.read(piece);
    if (length === null) return;
    missing -= length;
    if (missing < Infinity) continue;
    head += new TextDecoder("latin1").decode(piece.subarray(0, length));
    const end = head.indexOf("\r\n\r\n");
    if (end < 0) continue;
    const size = Number(/^content-length: (\d+)\r$/im.exec(head)?.[1]);
    missing = size - (head.length - end - 4);
  }
  const response = "HTTP/1.1 200 OK\r\netag: e\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
  await connection.write(new TextEncoder().encode(response));
  connection.close();
}

Deno.test("S3 store sends a large body to a server that never responds with 100 Continue", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const taking = listener.accept().then(takeSilently);
  const endpoint = `http://127.0.0.1:${listener.addr.port}`;
  const options = { bucket: "objects", endpoint, accessKeyId: "a", secretAccessKey: "b" };
  await withStore({ ...options, requestMsMax: 5_000 }, async (store) => {
    const bytes = patterned(3 << 20);
    await store.put(KEY, bytes.length, [bytes]);
  });
  await taking;
  listener.close();
});

/** Adds a test whose clock advances by `stepMs` every few turns, so that a stall takes no time. */
function steadyTest(name: string, stepMs: number, work: (clock: Clock) => Promise<void>): void {
  Deno.test(name, async () => {
    const clock = new SimClock();
    let isOver = false;
    const ticking = (async () => {
      while (!isOver) await sleep(4).then(() => clock.run(stepMs));
    })();
    await work(clock).finally(() => (isOver = true, ticking));
  });
}

steadyTest(
  "S3 store doesn't time out a download that makes progress, unless it trickles",
  20,
  async (clock) => {
    const PIECES = 30;
    let sleeping: Promise<unknown> | undefined;
    const slowly = (pieceBytes: number) => () => {
      const pieces = async function* () {
        for (let count = 0; count < PIECES; count++) {
          await (sleeping = pause(clock, 100));
          yield new Uint8Array(pieceBytes);
        }
      };
      const headers = { "content-range": `bytes 0-${PIECES * pieceBytes - 1}/*` };
      return new Response(ReadableStream.from(pieces()), { status: 206, headers });
    };
    await withAnswers(slowly(32 << 10), async (store) => {
      assert.equal((await store.get(KEY, 0, PIECES << 15)).length, PIECES << 15);
    }, { requestMsMax: 1_500, clock });
    await withAnswers(slowly(1), async (store) => {
      await failsWith("unavailable", store.get(KEY, 0, PIECES), KEY);
    }, { requestMsMax: 1_500, clock });
    // The server was making the next piece when its response was cancelled.
    await sleeping;
  },
);

steadyTest(
  "S3 store doesn't time out an upload that makes progress, but one that hangs",
  8,
  async (clock) => {
    const size = 9 << 20, sockets: Socket[] = [];
    let isHung = false;
    // This takes 4.5 s for the body. Socket buffers hide less than half of that.
    const server = createServer((socket) => {
      let bytes = 0;
      sockets.push(socket.on("error", () => {}));
      if (isHung) return;
      socket.on("data", ({ length }) => {
        bytes += length;
        if (bytes > size) return void socket.end("HTTP/1.1 200 OK\r\netag: e\r\n\r\n");
        socket.pause();
        clock.setTimer(length / 2_048, () => socket.resume());
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const keys = { accessKeyId: "a", secretAccessKey: "b" };
    const options = { bucket: "objects", endpoint, ...keys, requestMsMax: 4_000, clock };
    const put = (store: ColdStore) => store.put(KEY, size, [new Uint8Array(size)]);
    try {
      await withStore(options, put);
      isHung = true;
      await withStore(options, async (store) => {
        assert.match((await failsWith("unavailable", put(store), KEY)).message, /within 4000 ms/);
      });
      assert.equal(sockets.length, 2);
    } finally {
      // Deno doesn't cancel a blocked write, so let the client's last one end.
      for (const socket of sockets) socket.resume();
      await once(server.close(), "close");
    }
  },
);

Deno.test("the error for an untrusted certificate says what to do", async () => {
  const { certificate: cert, key } = await certify(await makeAuthority());
  const options = { hostname: "127.0.0.1", port: 0, cert, key, onListen() {} };
  const server = Deno.serve(options, () => new Response());
  const endpoint = `https://127.0.0.1:${server.addr.port}`;
  const keys = { accessKeyId: "a", secretAccessKey: "b" };
  await withStore({ bucket: "objects", endpoint, ...keys }, async (store) => {
    const { message } = await failsWith("unavailable", store.get(KEY, 0, 3), KEY);
    assert.match(message, /does not trust .* set NODE_EXTRA_CA_CERTS/);
  });
  await server.shutdown();
});

Deno.test("S3 store uses the proxy of the environment, except for NO_PROXY", async () => {
  const asked: string[] = [];
  const proxy = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const serving = (async () => {
    for await (const connection of proxy) {
      const head = new Uint8Array(9_000);
      const length = await connection.read(head) ?? 0;
      asked.push(new TextDecoder().decode(head.subarray(0, length)).split(" HTTP")[0] ?? "");
      const response = "HTTP/1.1 502 no\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
      await connection.write(new TextEncoder().encode(response));
      connection.close();
    }
  })();
  const url = `http://127.0.0.1:${proxy.addr.port}`;
  const variables = { HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY };
  const keys = { accessKeyId: "a", secretAccessKey: "b" };
  await withEnvironment(variables, async () => {
    await withStrict((store) => store.put(KEY, 3, [patterned(3)]));
    assert.deepEqual(asked, []);
    for (const endpoint of ["http://s3.invalid:9000", "https://s3.invalid"]) {
      await withStore({ bucket: "objects", endpoint, ...keys }, async (store) => {
        await failsWith("unavailable", store.get(KEY, 0, 3), KEY);
      });
    }
  });
  assert.deepEqual(asked, [
    `GET http://s3.invalid:9000/objects/${KEY}?x-id=GetObject`,
    "CONNECT s3.invalid:443",
  ]);
  proxy.close();
  await serving;
});

Deno.test("S3 store uses the server's time if its own clock is wrong", async () => {
  const hourMs = 3_600_000;
  const stamps: number[] = [];
  const response: Answer = (request) => {
    const stamp = request.headers.get("x-amz-date") ?? "";
    const [, y, m, d, h, min, s] = /^(....)(..)(..)T(..)(..)(..)Z$/.exec(stamp) ?? [];
    stamps.push(Date.parse(`${y}-${m}-${d}T${h}:${min}:${s}Z`));
    if (stamps.length > 1) return new Response(null, { status: 204 });
    const refused = refusal(403, "RequestTimeTooSkewed");
    refused.headers.set("date", new Date(Date.now() + hourMs).toUTCString());
    return refused;
  };
  await withAnswers(response, async (store) => {
    await failsWith("unavailable", store.delete(KEY), KEY);
    await store.delete(KEY);
  });
  const [first = 0, second = 0] = stamps;
  assert.ok(Math.abs(second - first - hourMs) < 60_000, `${second - first}`);
});

Deno.test("S3 store doesn't repeat a delete request after too long", async () => {
  let asked = 0;
  const tooLate: Answer = () => {
    asked++;
    return refusal(403, "RequestTimeTooSkewed");
  };
  await withAnswers(tooLate, async (store) => {
    await failsWith("unavailable", store.delete(KEY), KEY);
    assert.equal(asked, 1);
  }, { repeatMsMax: 5_000 });
});

Deno.test("S3 store finds credentials itself, and has a clear error without any", async () => {
  const variables = { AWS_ACCESS_KEY_ID: "from-the-environment", AWS_SECRET_ACCESS_KEY: "b" };
  let asked = "";
  const response: Answer = (request) => {
    asked = request.headers.get("authorization") ?? "";
    return new Response(null, { status: 204 });
  };
  const nobody = { accessKeyId: undefined, secretAccessKey: undefined };
  await withEnvironment(variables, () =>
    withAnswers(response, async (store) => {
      await store.delete(KEY);
      assert.match(asked, /Credential=from-the-environment\//);
    }, nobody));
  const place = await Deno.makeTempDir();
  const none = {
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
    AWS_PROFILE: undefined,
    AWS_REGION: undefined,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_SHARED_CREDENTIALS_FILE: `${place}/credentials`,
    AWS_CONFIG_FILE: `${place}/config`,
  };
  await withEnvironment(none, async () => {
    await withAnswers(response, async (store) => {
      const error = await failsWith("denied", store.delete(KEY), KEY);
      assert.match(error.message, /no credentials found/);
    }, nobody);
    await withStore({ bucket: "objects" }, async (store) => {
      assert.match((await failsWith("denied", store.delete(KEY), KEY)).message, /region/);
    });
  });
  await Deno.remove(place, { recursive: true });
});

Deno.test("S3 store fails with `unavailable` without a server or a response", async () => {
  const endpoint = "http://127.0.0.1:1";
  await withStore(
    { bucket: "objects", endpoint, accessKeyId: "a", secretAccessKey: "b" },
    async (store) => {
      for (const ask of EVERYTHING) {
        assert.match((await failsWith("unavailable", ask(store))).message, /ECONNREFUSED/);
      }
      await failsWith("unavailable", store.stat(KEY), KEY);
    },
  );
  await withAnswers(() => undefined, async (store) => {
    const error = await failsWith("unavailable", store.get(KEY, 0, 3), KEY);
    assert.match(error.message, /no response within 200 ms/);
  }, { requestMsMax: 200 });
});

Deno.test("S3 store aborts requests immediately", async () => {
  await withAnswers(() => undefined, async (store) => {
    for (
      const work of [
        (signal: AbortSignal) => store.get(KEY, 0, 3, signal),
        (signal: AbortSignal) => store.put(KEY, 3, [patterned(3)], signal),
        (signal: AbortSignal) => store.stat(KEY, signal),
      ]
    ) {
      const aborting = new AbortController();
      const reason = new Error("not wanted any more");
      const working = work(aborting.signal);
      setTimeout(() => aborting.abort(reason), 50);
      await assert.rejects(working, (error) => error === reason);
    }
  });
});

Deno.test("S3 store rejects responses that are incomplete or have another range", async () => {
  const ranged = (range: string, body: Uint8Array<ArrayBuffer>) => () =>
    new Response(body, { status: 206, headers: { "content-range": `bytes ${range}` } });
  const rows: [Answer, ColdErrorKind, RegExp][] = [
    [ranged("0-99/500", new Uint8Array(100)), "unavailable", /another range/],
    [
      ranged("10-19/20", new Uint8Array(10)),
      "corrupt",
      /byte 20: the object ends here, but should have at least 110 bytes/,
    ],
    [ranged("10-109/500", new Uint8Array(60)), "unavailable", /ended after 60 of 100/],
    [() => new Response(new Uint8Array(500)), "unavailable", /another range/],
    [() => refusal(416, "InvalidRange"), "corrupt", /InvalidRange/],
  ];
  for (const [answer, kind, words] of rows) {
    await withAnswers(answer, async (store) => {
      assert.match((await failsWith(kind, store.get(KEY, 10, 100), KEY)).message, words);
    });
  }
});

Deno.test("S3 store rejects a 200 response that isn't from S3", async () => {
  const page = () => new Response("<html><body>Log in</body></html>");
  const failure = () => refusal(200, "InternalError");
  for (const response of [page, failure]) {
    await withAnswers(response, async (store) => {
      await failsWith("unavailable", store.put(KEY, 3, [patterned(3)]));
      await failsWith("unavailable", store.put(KEY, 20 << 20, [new Uint8Array(20 << 20)]));
      await failsWith("unavailable", store.get(KEY, 0, 1_000));
      await failsWith("unavailable", Array.fromAsync(store.list("f/")));
      await failsWith("unavailable", Array.fromAsync(store.folders()));
    });
  }
});

Deno.test("S3 store lists all pages of keys", async () => {
  const pages = [["f/1.object", "f/2.object"], ["f/3.object"], ["f/4.object"]];
  await withAnswers(({ url }) => {
    const at = Number(new URL(url).searchParams.get("continuation-token") ?? 0);
    const keys = pages[at]?.map((key) => `<Contents><Key>${key}</Key></Contents>`).join("");
    const more = at + 1 < pages.length;
    const next = more ? `<NextContinuationToken>${at + 1}</NextContinuationToken>` : "";
    const text =
      `<ListBucketResult>${keys}<IsTruncated>${more}</IsTruncated>${next}</ListBucketResult>`;
    return new Response(text, { headers: { "content-type": "application/xml" } });
  }, async (store) => {
    assert.deepEqual(await Array.fromAsync(store.list("f/")), pages.flat());
  });
});

Deno.test("S3 store accepts a multipart upload that an earlier attempt has completed", async () => {
  const bytes = new Uint8Array(10 << 20);
  let stored = bytes;
  const response: Answer = ({ method, url }) => {
    if (new URL(url).searchParams.has("uploads")) {
      return new Response("<Result><UploadId>u1</UploadId></Result>");
    }
    if (method === "POST") return refusal(404, "NoSuchUpload");
    return new Response(method === "HEAD" ? stored : null, { headers: { etag: '"e"' } });
  };
  await withAnswers(response, async (store) => {
    await store.put(KEY, bytes.length, [bytes]);
    stored = bytes.subarray(1);
    await failsWith("unavailable", store.put(KEY, bytes.length, [bytes]), KEY);
  });
});

Deno.test("S3 store aborts a multipart upload if one part fails", async () => {
  const asked: string[] = [];
  const response: Answer = (request, body) => {
    const { searchParams } = new URL(request.url);
    asked.push(`${request.method} ${[...searchParams.keys()].filter((key) => key !== "x-id")}`);
    if (searchParams.has("uploads")) {
      const xml = "<InitiateMultipartUploadResult><UploadId>u1</UploadId>" +
        "</InitiateMultipartUploadResult>";
      return new Response(xml, { headers: { "content-type": "application/xml" } });
    }
    if (request.method === "DELETE") return new Response(null, { status: 204 });
    if (searchParams.get("partNumber") === "2") return refusal(503, "SlowDown");
    assert.equal(body.length, PART_BYTES);
    return new Response(null, { headers: { etag: '"e"' } });
  };
  await withAnswers(response, async (store) => {
    await failsWith("unavailable", store.put(KEY, 20 << 20, [new Uint8Array(20 << 20)]), KEY);
  });
  assert.deepEqual(asked, [
    "POST uploads",
    "PUT partNumber,uploadId",
    "PUT partNumber,uploadId",
    "DELETE uploadId",
  ]);
});

Deno.test("openS3ColdStore() rejects incomplete credentials and invalid roots", async () => {
  const clock = new SystemClock();
  const [bucket, random] = ["objects", systemRandom];
  await assert.rejects(openS3ColdStore({ bucket, clock, random, accessKeyId: "a" }), RangeError);
  for (const root of ["a/../b", ".", "é".repeat(251)]) {
    await assert.rejects(openS3ColdStore({ bucket, clock, random, root }), RangeError);
  }
  const store = await openS3ColdStore({ bucket, clock, random, root: "/a//b/", region: "x" });
  assert.equal(store.name, "s3://objects/a/b");
  store.close();
  clock.close();
});

const SERVERS: [string, () => Promise<S3Server>][] = [["s3", startS3]];
if (hasRealS3()) SERVERS.push(["s3, real", realS3]);

for (const [name, start] of SERVERS) {
  Deno.test(`${name}: all requests have the same clear error for a missing bucket`, async () => {
    const server = await start();
    await withStore({ ...server, bucket: "never-made-one" }, async (store) => {
      for (const ask of EVERYTHING) {
        const error = await failsWith("no_bucket", ask(store));
        assert.match(error.message, /^s3:\/\/never-made-one: /);
      }
      await failsWith("no_bucket", store.stat(KEY));
    });
    await server.stop();
  });

  Deno.test(`${name}: two roots in one bucket are independent`, async () => {
    const server = await start();
    await withStore({ ...server, root: "one" }, async (one) => {
      await withStore({ ...server, root: "one/two" }, async (two) => {
        await two.put(KEY, 3, [patterned(3)]);
        assert.equal((await one.stat(KEY))?.size, undefined);
        const listing = await one.list("f/")[Symbol.asyncIterator]().next();
        assert.equal(listing.done, true);
      });
    });
    await server.stop();
  });
}

Deno.test({
  name: "s3, real: wrong credentials are denied, whatever is asked",
  ignore: !hasRealS3(),
  async fn() {
    const server = await realS3();
    const wrong = [
      { accessKeyId: "nobody-there", secretAccessKey: "anything" },
      { secretAccessKey: "not-the-secret" },
    ];
    for (const keys of wrong) {
      await withStore({ ...server, ...keys }, async (store) => {
        for (const ask of EVERYTHING) await failsWith("denied", ask(store));
        await failsWith("denied", store.stat(KEY), KEY);
      });
    }
    await server.stop();
  },
});

Deno.test("S3 store fails a listing that is truncated without a new token", async () => {
  const tokens = [
    "",
    "<NextContinuationToken/>",
    "<NextContinuationToken>a</NextContinuationToken>",
  ];
  for (const token of tokens) {
    const page = `<ListBucketResult><IsTruncated>true</IsTruncated>${token}</ListBucketResult>`;
    await withAnswers(() => new Response(page), async (store) => {
      await failsWith("incomplete", Array.fromAsync(store.list("f/")));
      await failsWith("incomplete", Array.fromAsync(store.folders()));
    });
  }
});

Deno.test("S3 store has a warning if the store doesn't confirm the encryption, and goes on", async () => {
  const cases = [
    ["AES256", undefined, true],
    ["aws:kms", "AES256", true],
    ["aws:kms", "aws:kms", false],
    [undefined, "AES256", false],
    [undefined, undefined, false],
  ] as const;
  for (const [encryption, confirmed, warns] of cases) {
    const headers = { etag: '"e"', ...confirmed && { "x-amz-server-side-encryption": confirmed } };
    await withAnswers(() => new Response(null, { headers }), async (store) => {
      await store.put(KEY, 3, [patterned(3)]);
      assert.match(store.warning ?? "none", warns ? /ignores the encryption/ : /^none$/);
    }, { encryption });
  }
});
