import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import type { AddressInfo } from "node:net";
import { Ursula } from "@ursula/client";
import { createNode } from "@ursula/server";
import { ISSUER, PUBLIC_KEYS, workerToken } from "./login.ts";
import { answer } from "./model.ts";
import { createWebServer } from "./web.ts";

export interface AppOptions {
  readonly dataDir: string;
  /** Of the page. 0 chooses a free one. */
  readonly port: number;
  /** Of Ursula. 0 chooses a free one. */
  readonly streamsPort: number;
}

export interface App {
  /** The address of the page. */
  readonly url: string;
  close(): Promise<void>;
}

/** Starts Ursula, the worker and the web server. */
export async function startApp({ dataDir, port, streamsPort }: AppOptions): Promise<App> {
  await mkdir(dataDir, { recursive: true });
  await writeFile(`${dataDir}/${ISSUER.jwks_file}`, JSON.stringify(PUBLIC_KEYS));
  await writeFile(`${dataDir}/auth.json`, JSON.stringify({ issuers: [ISSUER] }));
  const node = await createNode({
    dataDir: `${dataDir}/streams`,
    authFile: `${dataDir}/auth.json`,
    listen: `127.0.0.1:${streamsPort}`,
    cores: 1,
    logLevel: "warn",
  });
  const { url: streamsUrl } = await node.listen();

  const ursula = new Ursula(streamsUrl, { token: workerToken });
  const bot = ursula.subscription("bot");
  await bot.create({ pattern: "chats/*/questions", wakeStream: "bot/wakes", concurrency: 100 });
  const stop = new AbortController();
  const working = bot.work(async ({ stream, messages, write }) => {
    for (const { id, text } of messages.filter(isQuestion)) {
      const to = stream.replace(/questions$/, `answers/${id}`);
      await write(to, ({ signal }) => answer(text, signal));
    }
  }, { concurrency: 100, signal: stop.signal });

  const web = createWebServer(streamsUrl).listen(port, "127.0.0.1");
  await once(web, "listening");
  return {
    url: `http://127.0.0.1:${(web.address() as AddressInfo).port}`,
    async close(): Promise<void> {
      web.close();
      stop.abort();
      await working;
      await node.close();
    },
  };
}

/** Users can append anything, and the ID becomes part of a stream's name. */
function isQuestion(message: unknown): message is { id: string; text: string } {
  const { id, text } = Object(message);
  return typeof id === "string" && /^[\w-]{1,64}$/.test(id) && typeof text === "string";
}
