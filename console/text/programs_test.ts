import assert from "node:assert/strict";
import { needing } from "../../tests/platform.ts";
import { LANGUAGES, programOf } from "./programs.ts";

/** Serves a closed stream with two messages. The second one comes later. */
function serveStream() {
  const asked: string[] = [];
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, (request) => {
    asked.push(request.headers.get("authorization") ?? "nobody");
    const isFirst = new URL(request.url).searchParams.get("offset") === "-1";
    const headers = { "stream-next-offset": "2", ...isFirst ? {} : { "stream-closed": "true" } };
    return new Response(isFirst ? "[1]" : "[2]", { headers });
  });
  return { asked, server, url: `http://127.0.0.1:${server.addr.port}/demo/a` };
}

Deno.test(
  needing("a POSIX shell", "programOf() returns programs that follow a stream until it is closed"),
  async () => {
    const { asked, server, url } = serveStream();
    const run = async (command: string, ...args: string[]) => {
      const env = { TOKEN: "secret" };
      const { stdout } = await new Deno.Command(command, { args, env }).output();
      return new TextDecoder().decode(stdout);
    };
    for (const token of [false, true]) {
      const script = `import process from "node:process";\n${programOf("JavaScript", url, token)}`;
      assert.equal(await run(Deno.execPath(), "eval", script), "[1]\n[2]\n");
      assert.equal(await run("sh", "-c", `${programOf("curl", url, token)} -s`), "[2]");
      assert.equal(asked.at(-1), token ? "Bearer secret" : "nobody");
    }
    await server.shutdown();
  },
);

Deno.test("programOf() returns the URL of the stream in each language", () => {
  for (const language of LANGUAGES) {
    assert.match(programOf(language, "http://a/b/c", false), /\/b\/c/);
  }
});
