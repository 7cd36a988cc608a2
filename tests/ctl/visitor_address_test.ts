import assert from "node:assert/strict";
import { addressProblem } from "../../ctl/visitor_address.ts";
import { Addresses } from "../../http/limits/address.ts";

const VISITOR = "198.51.100.7";
const [OUTER, INNER] = ["10.0.0.1", "10.0.0.2"];

/** Changes the headers of a request that comes from an address. */
type Proxy = (headers: Headers, from: string) => void;

const usual: Proxy = (headers, from) => headers.append("x-forwarded-for", from);
const both: Proxy = (headers, from) => {
  usual(headers, from);
  headers.append("forwarded", `for=${from}`);
};
const wrong: Proxy = (headers, from) => {
  usual(headers, from);
  headers.set("forwarded", "for=198.51.100.8");
};
const onlyIfMissing: Proxy = (headers, from) => {
  if (!headers.has("x-forwarded-for")) usual(headers, from);
};

/** @param proxies the last has the address `INNER`, and the one before it `OUTER` */
async function check(proxies: readonly Proxy[], trusted: readonly string[], visitor = VISITOR) {
  const path = [visitor, ...[OUTER, INNER].slice(2 - proxies.length)];
  const ask = (sent: Record<string, string>) => {
    const headers = new Headers(sent);
    proxies.forEach((proxy, at) => proxy(headers, path[at] ?? ""));
    const arrival = { remoteAddr: { hostname: path.at(-1) } };
    return Promise.resolve(new Addresses(trusted).describe(headers, arrival));
  };
  const found = await addressProblem(await ask({}), ask, "streams.test", proxies.length > 0);
  return found === undefined ? "ok" : `${found.problem}; ${found.remedy}`;
}

Deno.test("addressProblem() finds nothing if the server sees the visitor", async () => {
  assert.equal(await check([], []), "ok");
  assert.equal(await check([usual], [INNER]), "ok");
  assert.equal(await check([usual, both], [OUTER, INNER]), "ok");
  assert.equal(await check([usual], ["10.0.0.0/8"], "10.1.1.1"), "ok");
});

Deno.test("addressProblem() names the proxy that the server takes for the visitor", async () => {
  assert.match(await check([usual], []), /add 10\.0\.0\.2, .* --trusted-proxy/);
  assert.match(await check([usual], [], INNER), /add 10\.0\.0\.2, .* --trusted-proxy/);
  assert.match(await check([usual, usual], [INNER]), /add 10\.0\.0\.1, .* --trusted-proxy/);
  assert.match(await check([() => {}], [INNER]), /gets no X-Forwarded-For/);
  assert.match(await check([], [], "127.0.0.1"), /gets no X-Forwarded-For/);
  assert.match(await check([wrong], [INNER]), /name different visitors/);
});

Deno.test("addressProblem() notices if visitors can choose their address", async () => {
  assert.match(await check([onlyIfMissing], [INNER]), /remove X-Forwarded-For/);
  assert.match(await check([usual], ["0.0.0.0/0"]), /name only your proxies/);
});
