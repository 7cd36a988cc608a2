import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { text } from "node:stream/consumers";
import { canSharePort } from "../../io/socket.ts";
import { certify, makeAuthority } from "../../tests/fixtures/certificates.ts";
import { needing } from "../../tests/platform.ts";
import { type Reply, respond } from "../reply.ts";
import type { Handler } from "../handler.ts";
import { listen } from "./serve.ts";

const yes: Handler = () => Promise.resolve(respond(200, {}, "yes"));

const LOCAL = { hostname: "127.0.0.1", port: 0, shared: false, log: () => {} };

Deno.test(
  needing("shared ports", "canSharePort() is true if two listeners can share a port"),
  async () => {
    assert.equal(canSharePort(), true, "the project's configuration asks for it");
    const first = await listen(yes, { ...LOCAL, shared: true });
    const second = await listen(yes, { ...LOCAL, port: first.port, shared: true, joins: true });
    assert.equal(second.port, first.port);
    assert.equal(await (await fetch(`http://127.0.0.1:${first.port}`)).text(), "yes");
    await first.stop();
    assert.equal(await (await fetch(`http://127.0.0.1:${first.port}`)).text(), "yes");
    await second.stop();
  },
);

Deno.test(
  needing("shared ports", "listen() gives a shard with a lower weight fewer connections"),
  async () => {
    const no: Handler = () => Promise.resolve(respond(200, {}, "no"));
    const options = { ...LOCAL, shared: true, isForClients: true };
    const light = await listen(yes, { ...options, weight: 0 });
    const other = await listen(no, { ...options, port: light.port, joins: true });
    let count = 0;
    for (let n = 0; n < 300; n++) {
      const response = await fetch(`http://127.0.0.1:${light.port}`, {
        headers: { connection: "close" },
      });
      if (await response.text() === "yes") count++;
    }
    await Promise.all([light.stop(), other.stop()]);
    // 33 are expected, and 150 without weights. Both bounds are over five standard deviations away.
    assert.ok(count > 0 && count < 90, `${count} connections`);
  },
);

Deno.test("canSharePort() is false without --unstable-net", async () => {
  const program = `
    const { canSharePort } = await import(${
      JSON.stringify(new URL("../../io/socket.ts", import.meta.url))
    });
    console.log(canSharePort());`;
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-config", "--no-lock", program],
  }).output();
  assert.equal(new TextDecoder().decode(stdout).trim(), "false");
});

Deno.test("listen() throws when the port is taken", async () => {
  const first = await listen(yes, LOCAL);
  await assert.rejects(listen(yes, { ...LOCAL, port: first.port }));
  await first.stop();
});

Deno.test(
  needing("shared ports", "listen() throws if another server shares the port between its shards"),
  async () => {
    const other = await listen(yes, { ...LOCAL, shared: true });
    const taken = { ...LOCAL, port: other.port };
    await assert.rejects(listen(yes, { ...taken, shared: true }), { code: "in_use" });
    await assert.rejects(listen(yes, { ...taken, hostname: "0.0.0.0", shared: true }));
    const tls = await certify(await makeAuthority("any"));
    await assert.rejects(listen(yes, { ...taken, tls }), { code: "in_use" });
    await other.stop();
  },
);

Deno.test("stop() finishes current requests, and accepts no new ones", async () => {
  const reply = Promise.withResolvers<Reply>();
  const begun = Promise.withResolvers<void>();
  const listener = await listen(
    () => {
      begun.resolve();
      return reply.promise;
    },
    LOCAL,
  );
  const url = `http://127.0.0.1:${listener.port}`;
  const underWay = fetch(url);
  await begun.promise;
  const stopped = listener.stop();
  await assert.rejects(fetch(url));
  reply.resolve(respond(200, {}, "done"));
  assert.equal(await (await underWay).text(), "done");
  await stopped;
});

Deno.test("renew() uses the new certificate, with or without a shared port", async () => {
  const authorities = [await makeAuthority("before"), await makeAuthority("after")];
  const keys = await Promise.all(authorities.map((authority) => certify(authority)));
  const program = `
    const { canSharePort } = await import(${
      JSON.stringify(new URL("../../io/socket.ts", import.meta.url))
    });
    const { listen } = await import(${JSON.stringify(new URL("./serve.ts", import.meta.url))});
    const keys = ${JSON.stringify(keys)};
    const authorities = ${JSON.stringify(authorities.map(({ pem }) => pem))};
    const reply = (body) => ({ status: 200, headers: {}, body });
    const begun = Promise.withResolvers();
    const release = Promise.withResolvers();
    const answered = (request) => {
      if (!request.url.endsWith("/slow")) return Promise.resolve(reply("yes"));
      begun.resolve();
      return release.promise;
    };
    const LOCAL = { hostname: "127.0.0.1", port: 0, shared: false, tls: keys[0], log: () => {} };
    const listener = await listen(answered, LOCAL);
    const url = "https://127.0.0.1:" + listener.port;
    const ask = async (authority, path) => {
      const client = Deno.createHttpClient({ caCerts: [authorities[authority]] });
      return await fetch(url + path, { client }).then((response) => response.text(), () => "refused");
    };
    const said = [canSharePort(), await ask(0, "/"), await ask(1, "/")];
    const slow = ask(0, "/slow");
    await begun.promise;
    await listener.renew(keys[1]);
    said.push(await ask(0, "/"), await ask(1, "/"));
    release.resolve(reply("at last"));
    said.push(await slow);
    await listener.stop();
    said.push(await ask(1, "/"));
    console.log(said.join(" "));
    Deno.exit(0);`;
  for (const flags of [["--unstable-net"], []]) {
    const { stdout } = await new Deno.Command(Deno.execPath(), {
      args: ["eval", "--no-config", "--no-lock", ...flags, program],
    }).output();
    assert.equal(
      new TextDecoder().decode(stdout).trim(),
      `${flags.length > 0 && canSharePort()} yes refused refused yes at last refused`,
    );
  }
});

Deno.test("listen() marks the requests whose unread bodies would block an HTTP/2 connection", async () => {
  const tell: Handler = ({ sharesWindow }) => Promise.resolve(respond(200, {}, `${sharesWindow}`));
  const listener = await listen(tell, LOCAL), url = `http://127.0.0.1:${listener.port}`;
  const session = connect(url);
  try {
    assert.equal(await (await fetch(url, { method: "POST", body: "x" })).text(), "undefined");
    assert.equal(await text(session.request({ ":method": "POST" }).end("x")), "true");
  } finally {
    session.destroy();
    await once(session, "close");
    await listener.stop();
  }
});
