import assert from "node:assert/strict";
import { certificateProblem, failureOf, schemeProblem } from "./fetch_errors.ts";
import { refusal } from "./http.ts";

/** How `fetch` begins what it says about a node. */
const START = "error sending request for url (https://10.0.0.1:4438/): client error (Connect): ";

Deno.test("certificateProblem() explains what is wrong with a certificate, and since when", () => {
  const rows: [detail: string, problem: RegExp][] = [
    [
      "certificate expired: verification time 1797717907 (UNIX), but certificate is not valid " +
      "after 1797714307 (3600 seconds ago)",
      /^its certificate expired on 2026-12-19 21:05 UTC$/,
    ],
    ["Expired", /^its certificate expired$/],
    [
      "certificate not valid yet: verification time 1797717907 (UNIX), but certificate is not " +
      "valid before 1797735907 (18000 seconds in future)",
      /^its certificate is not valid yet, only from 2026-12-20 03:05 UTC$/,
    ],
    [
      'certificate not valid for name "127.0.0.1"; certificate is only valid for ' +
      'DnsName("example.org")',
      /^its certificate is not valid for this host name, only for example\.org$/,
    ],
    ["UnknownIssuer", /unknown authority; set DENO_CERT/],
    ["Other(OtherError(CaUsedAsEndEntity))", /CA:TRUE/],
    ["BadSignature", /^its certificate can't be verified \(BadSignature\)$/],
  ];
  for (const [detail, problem] of rows) {
    assert.match(certificateProblem(`${START}invalid peer certificate: ${detail}`) ?? "", problem);
  }
  assert.equal(certificateProblem(`${START}connection refused (os error 111)`), undefined);
});

Deno.test("schemeProblem() detects a port with another protocol", () => {
  const plain = `${START}received corrupt message of type InvalidContentType`;
  assert.match(schemeProblem(plain) ?? "", /http:\/\//);
  assert.match(
    schemeProblem("client error (SendRequest): invalid HTTP version parsed") ?? "",
    /https/,
  );
  assert.equal(schemeProblem("connection refused"), undefined);
  assert.equal(schemeProblem("url (http://a/InvalidContentType): connection refused"), undefined);
});

Deno.test("failureOf() knows from Node's codes whether a request can have arrived", () => {
  const errorWith = (fields: object) => Object.assign(new Error("Other"), fields);
  const refused = errorWith({ code: "ECONNREFUSED", syscall: "connect" });
  const rows: [cause: Error, reason: RegExp, isUnsent: boolean, isUntrusted: boolean][] = [
    [refused, /^connection refused$/, true, false],
    [new AggregateError([refused, refused]), /^connection refused$/, true, false],
    [errorWith({ code: "ENOTFOUND", syscall: "getaddrinfo" }), /no address/, true, false],
    [errorWith({ code: "ERR_SSL_WRONG_VERSION_NUMBER" }), /try http:/, true, false],
    [errorWith({ code: "CERT_HAS_EXPIRED" }), /expired$/, true, true],
    [errorWith({ code: "SELF_SIGNED_CERT_IN_CHAIN" }), /NODE_EXTRA_CA_CERTS/, true, true],
    [errorWith({ code: "ECONNRESET", syscall: "read" }), /^other$/, false, false],
    [errorWith({ code: "UND_ERR_SOCKET" }), /^connection closed/, false, false],
  ];
  for (const [cause, reason, ...flags] of rows) {
    const failure = failureOf(new TypeError("fetch failed", { cause }));
    assert.match(failure.reason, reason);
    assert.deepEqual([failure.isUnsent, failure.isUntrusted], flags, failure.reason);
  }
});

Deno.test("failureOf() and refusal() name the proxy that has refused a request", () => {
  const refused = Object.assign(new Error("Proxy response (407) !== 200 when HTTP Tunneling"), {
    code: "UND_ERR_ABORTED",
  });
  for (
    const cause of [
      new Error("Request was cancelled.", { cause: refused }),
      new Error(`${START}unsuccessful tunnel`),
      new Error(`${START}proxy authentication required`),
    ]
  ) {
    const { reason, isUnsent } = failureOf(new TypeError("fetch failed", { cause }));
    assert.match(reason, /proxy/);
    assert.ok(isUnsent, reason);
  }
  for (const body of ["<html>", '{"error":"Sign in"}']) {
    assert.match(refusal(407, body).message, /^a proxy responded with status 407/);
  }
});
