/** A page has six connections to a server over HTTP/1.1, which eight long-polls would exceed. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { freePorts } from "../cluster/ports.ts";
import { browserOptions, openSharedPage } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { bundledClient } from "./bundle.ts";

const ARGS = ["--core-count", "1", "--raft-group-count", "1"];
const NAMES = Array.from({ length: 8 }, (_, at) => `restart/${at}`);

Deno.test(
  "eight readers return to one shared response after a restart",
  browserOptions,
  async () => {
    await using server = await start({
      args: [...ARGS, "--listen", `127.0.0.1:${freePorts(1)[0]}`],
    });
    const streams = NAMES.map((name) => new Ursula(server.url).stream<number>(name));
    for (const stream of streams) await stream.create();
    await using page = await openSharedPage();
    await page.evaluate(
      `const code = new Blob([url.code], { type: "text/javascript" });
    const { Ursula } = await import(URL.createObjectURL(code));
    const { fetch } = globalThis;
    Object.assign(globalThis, { got: url.names.map(() => []), polls: 0, shared: new Set() });
    globalThis.fetch = async (target, init) => {
      const isPoll = target.includes("long-poll");
      if (isPoll) polls++;
      const response = await fetch(target, init).finally(() => isPoll && polls--);
      if (!target.endsWith("/__ursula/live") || !response.ok) return response;
      const { readable, writable } = new TransformStream();
      const streams = new URLSearchParams(init.body).getAll("stream");
      shared.add(streams);
      response.body.pipeTo(writable).catch(() => {}).finally(() => shared.delete(streams));
      return new Response(readable, response);
    };
    const ursula = new Ursula(url.server);
    url.names.forEach(async (name, at) => {
      for await (const message of ursula.stream(name).open()) got[at].push(message);
    });`,
      { code: await bundledClient(), names: NAMES, server: server.url },
    );
    let count = 0;
    /** New messages end the long-polls that readers may still have. */
    const untilShared = () =>
      eventually(async () => {
        for (const stream of streams) await stream.append(count);
        await page.until(`got.every((messages) => messages.length > ${count})`);
        count++;
        return await page.value(
          `polls === 0 && shared.size === 1 && [...shared][0].length === ${NAMES.length}`,
        ) === true;
      }, "one response has all streams");
    await untilShared();
    await server.restart();
    await untilShared();
    const all = Array.from({ length: count }, (_, at) => at);
    assert.deepEqual(await page.value("got"), NAMES.map(() => all));
  },
);
