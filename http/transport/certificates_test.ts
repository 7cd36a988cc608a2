import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { certify, makeAuthority } from "../../tests/fixtures/certificates.ts";
import { nameProblem, readCertifiedKey, readClusterKey } from "./certificates.ts";

const authority = await makeAuthority();
const { certificate, key } = await certify(authority);
const other = await certify(authority);
const sec1 = createPrivateKey(key).export({ type: "sec1", format: "pem" }).toString();

async function read(certificateFile: string | Uint8Array, keyFile: string | Uint8Array) {
  const folder = await Deno.makeTempDir({ prefix: "ursula-pem-" });
  const bytes = (file: string | Uint8Array) =>
    typeof file === "string" ? new TextEncoder().encode(file) : file;
  try {
    const files = { certificate: `${folder}/tls.crt`, key: `${folder}/tls.key` };
    await Deno.writeFile(files.certificate, bytes(certificateFile));
    await Deno.writeFile(files.key, bytes(keyFile));
    return await readCertifiedKey(files);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Throws if Deno's TLS server can't use them. */
function serves({ certificate: cert, key }: { certificate: string; key: string }): void {
  Deno.listenTls({ hostname: "127.0.0.1", port: 0, cert, key }).close();
}

Deno.test("readCertifiedKey() reads common forms of files", async () => {
  const windows = (text: string) => `\ufeff${text.replaceAll("\n", "\r\n")}`;
  const utf16 = (text: string) =>
    new Uint8Array(Uint16Array.from(`\ufeff${text}`, (unit) => unit.charCodeAt(0)).buffer);
  const combined = `Bag Attributes\n  friendlyName: é\n${key}\n\n${certificate}`;
  const rows: [string, string | Uint8Array, string | Uint8Array][] = [
    ["as they are", certificate, key],
    ["empty lines", `\n${certificate}\n\n`, `${key}\n\n`],
    ["Windows", windows(certificate), windows(key)],
    ["PowerShell", utf16(certificate), utf16(key)],
    ["one file", combined, combined],
    ["indented", certificate.replace(/^/gm, "    "), key.replace(/^/gm, "\t")],
    ["from a variable", certificate.replaceAll("\n", "\\n"), key.replaceAll("\n", "\\n")],
    [
      "SEC1",
      certificate,
      `-----BEGIN EC PARAMETERS-----\nBggq\n-----END EC PARAMETERS-----\n${sec1}`,
    ],
    ["the authority first", authority.pem + "\n" + certificate, key],
  ];
  for (const [name, certificateFile, keyFile] of rows) {
    const pair = await read(certificateFile, keyFile);
    const [first = ""] = pair.certificate.split(/(?<=-----END CERTIFICATE-----\n)/);
    assert.equal(new X509Certificate(first).subject, "CN=node", name);
    serves(pair);
  }
});

Deno.test("readCertifiedKey() explains what is wrong with a file", async () => {
  const der = new Uint8Array(new X509Certificate(certificate).raw);
  const locked = createPrivateKey(key)
    .export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "hush" }).toString();
  const { privateKey: small } = generateKeyPairSync("rsa", {
    modulusLength: 1024,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const rows: [string | Uint8Array, string | Uint8Array, RegExp][] = [
    [der, key, /tls\.crt is a binary file \(DER or PKCS #12\): convert it to PEM/],
    [certificate, locked, /key in \S+tls\.key has a passphrase: remove it/],
    [
      certificate,
      other.key,
      /key in \S+tls\.key does not belong to the certificate in \S+tls\.crt/,
    ],
    [key, certificate, /tls\.crt: expected a certificate .*, but found only: PRIVATE KEY/],
    [certificate, certificate, /tls\.key: expected a private key .*, but found only: CERTIFICATE/],
    [certificate, "", /tls\.key: expected a private key in PEM format$/],
    [certificate, key.replace(/\n.{20}/, "\n"), /key in \S+tls\.key is damaged/],
    [certificate.replace(/\n.{20}/, "\n"), key, /tls\.crt: a certificate in this file is damaged/],
    [certificate, small, /tls\.key is of a type that the server can't use: expected RSA with 2048/],
  ];
  for (const [certificateFile, keyFile, message] of rows) {
    await assert.rejects(read(certificateFile, keyFile), message);
  }
});

Deno.test("nameProblem() contains the host for which a certificate isn't valid", () => {
  const pair = { certificate, key };
  for (const host of ["localhost", "127.0.0.1"]) {
    assert.equal(nameProblem("nodes", pair, host), undefined);
  }
  for (const host of ["other.example", "10.0.0.1", "::1"]) {
    assert.match(nameProblem("nodes", pair, host) ?? "", /cluster-tls-cert\) is not valid for /);
  }
});

Deno.test("readClusterKey() only accepts certificates of authorities as authorities", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-pem-" });
  const files = { certificate: `${folder}/all`, key: `${folder}/all`, authorities: `${folder}/ca` };
  await Deno.writeTextFile(files.key, key + "\n" + certificate);
  await Deno.writeTextFile(files.authorities, `${authority.pem}\r\n`);
  assert.match((await readClusterKey(files)).authorities, /^-----BEGIN CERTIFICATE-----\n/);
  await Deno.writeTextFile(files.authorities, certificate);
  await assert.rejects(
    readClusterKey(files),
    /expected only certificates of certificate authorities/,
  );
  await Deno.remove(folder, { recursive: true });
});
