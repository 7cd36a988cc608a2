/** Long-polls behind a real nginx with the cache settings of `docs/reverse-proxies.md`. */

import assert from "node:assert/strict";
import { freePorts } from "../cluster/ports.ts";
import { readProjectFile } from "../conventions/source.ts";
import { ctl } from "../ctl/ctl.ts";
import { missing } from "../docs/programs.ts";
import { eventually } from "../http/expect.ts";
import { startServer } from "../server.ts";

const READERS = 20;
const APPENDS = 10;
const TEXT = { "content-type": "text/plain" };

/** Starts nginx in front of a server. It logs whether each response came from its cache. */
async function startCache(origin: string) {
  const page = await readProjectFile("docs/reverse-proxies.md");
  const [, settings = assert.fail()] = /```nginx\n([^]*?)```/.exec(page) ?? [];
  const folder = await Deno.makeTempDir({ prefix: "ursula-cache-" });
  const [port = 0] = freePorts(1);
  const temporary = ["proxy", "client_body", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${name};`).join(" ");
  const site = settings
    .replace("/var/cache/nginx/ursula", "cache")
    .replace("listen 80", `listen 127.0.0.1:${port}`)
    .replace("http://127.0.0.1:4437", origin);
  await Deno.writeTextFile(
    `${folder}/nginx.conf`,
    `daemon off; master_process off; pid nginx.pid; events {} http { ${temporary}
    log_format status '$upstream_cache_status'; access_log access.log status; ${site} }`,
  );
  const args = ["-p", folder, "-e", `${folder}/error.log`, "-c", `${folder}/nginx.conf`];
  const nginx = new Deno.Command("nginx", { args, stdin: "null" }).spawn();
  return {
    url: `http://127.0.0.1:${port}`,
    log: async () => (await Deno.readTextFile(`${folder}/access.log`)).split("\n").slice(0, -1),
    async [Symbol.asyncDispose]() {
      nginx.kill("SIGTERM");
      await nginx.status;
      await Deno.remove(folder, { recursive: true });
    },
  };
}

/** Returns whether the request succeeds. */
async function send(url: string, init: RequestInit): Promise<boolean> {
  const response = await fetch(url, { headers: TEXT, ...init }).catch(() => undefined);
  await response?.body?.cancel();
  return response?.ok === true;
}

Deno.test({
  name: `a cache collapses long-polls of readers that joined at any time${missing("nginx")}`,
  ignore: Deno.build.os !== "linux" || missing("nginx") !== "",
  async fn() {
    await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
    await using cache = await startCache(server.url);
    const path = "/v1/stream/news";
    await eventually(() => send(cache.url + path, { method: "PUT" }), "nginx forwards requests");

    let sent = "";
    const readers: { text: string }[] = [], reads: Promise<void>[] = [];
    const follow = async (reader: { text: string }): Promise<void> => {
      for (let offset = `${reader.text.length}`, cursor = "";;) {
        const query = `offset=${offset}&live=long-poll${cursor && `&cursor=${cursor}`}`;
        const response = await fetch(`${cache.url}${path}?${query}`);
        assert.ok(response.ok, `${response.status}`);
        reader.text += await response.text();
        if (response.headers.has("stream-closed")) return;
        const next = response.headers.get("stream-cursor") ?? "";
        assert.ok(BigInt(next) > BigInt(cursor));
        [offset, cursor] = [response.headers.get("stream-next-offset") ?? "", next];
      }
    };
    const append = async (headers = {}): Promise<void> => {
      const body = `${sent.length % 10}`;
      sent += body;
      assert.ok(
        await send(server.url + path, { method: "POST", body, headers: { ...TEXT, ...headers } }),
      );
      const haveAll = () => Promise.resolve(readers.every(({ text }) => text === sent));
      await eventually(haveAll, "all readers have it");
    };

    for (let joined = 0; joined < READERS; joined += 4) {
      for (let n = 0; n < 4; n++) {
        const reader = { text: sent.slice(0, Math.max(0, sent.length - n)) };
        readers.push(reader);
        reads.push(follow(reader));
      }
      await append();
    }
    await append();
    const before = (await cache.log()).length;
    for (let n = 1; n < APPENDS; n++) await append();
    await append({ "stream-closed": "true" });
    await Promise.all(reads);
    const log = (await cache.log()).slice(before);
    const misses = log.filter((status) => status !== "HIT").length;
    // nginx logs a request after its response, so the window can be off by one append.
    assert.ok(log.length >= READERS * (APPENDS - 1), `${log.length} requests`);
    assert.ok(misses <= APPENDS + 2, `${misses} of ${log.length} requests reached the server`);

    // nginx would pass uncacheable requests for one URL to the server one by one.
    for (const live of ["sse", "long-poll"]) {
      const before = (await cache.log()).length;
      await (await fetch(`${cache.url}${path}?offset=-1&live=${live}`)).text();
      await eventually(async () => (await cache.log()).length > before, "nginx logs the request");
      assert.equal((await cache.log()).at(-1), "-", `${live} bypasses the cache`);
    }
  },
});

Deno.test({
  name: `check-url finds nothing wrong with the cache${missing("nginx")}`,
  ignore: Deno.build.os !== "linux" || missing("nginx") !== "",
  async fn() {
    const args = ["--core-count", "1", "--trusted-proxy", "127.0.0.1"];
    await using server = await startServer({ memory: true, args });
    await using cache = await startCache(server.url);
    await eventually(() => send(`${cache.url}/readyz`, {}), "nginx forwards requests");

    const { code, stdout } = await ctl(["check-url", cache.url, "--open", "1s"]);
    assert.equal(code, 0, stdout);
  },
});
