import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { isPassword, userToken } from "./login.ts";

const FORM_LENGTH_MAX = 1_000;

/** What browsers can load, by path. They import the client as it is, without a bundler. */
const FILES = new Map([
  ...filesIn(new URL("public/", import.meta.url), "/"),
  ...filesIn(new URL("./", import.meta.resolve("@ursula/client")), "/client/"),
]);

/** @param streamsUrl where browsers reach Ursula */
export function createWebServer(streamsUrl: string): Server {
  /** Users by the IDs of their sessions. */
  const sessions = new Map<string, string>();

  async function respond(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const [path = ""] = (request.url ?? "").split("?");
    const [, session = ""] = /(?:^|; )chat_session=([\w-]+)/.exec(request.headers.cookie ?? "") ??
      [];

    if (request.method === "POST" && path === "/login") {
      const form = await readForm(request);
      const user = form.get("user") ?? "";
      if (!isPassword(user, form.get("password") ?? "")) {
        return response.writeHead(401).end("Wrong name or password");
      }
      const id = randomUUID();
      sessions.set(id, user);
      const cookie = `chat_session=${id}; HttpOnly; SameSite=Strict`;
      return response.writeHead(303, { "location": "/", "set-cookie": cookie }).end();
    }
    if (request.method === "POST" && path === "/logout") {
      sessions.delete(session);
      return response.writeHead(303, { location: "/" }).end();
    }
    if (path === "/session") {
      const user = sessions.get(session);
      if (user === undefined) return response.writeHead(401).end();
      const body = JSON.stringify({ user, streamsUrl, token: await userToken(user) });
      const headers = { "content-type": "application/json", "cache-control": "no-store" };
      return response.writeHead(200, headers).end(body);
    }
    const file = FILES.get(path === "/" ? "/index.html" : path);
    if (file === undefined) return response.writeHead(404).end();
    const type = path.endsWith(".js") ? "text/javascript" : "text/html";
    return response.writeHead(200, { "content-type": type }).end(readFileSync(file));
  }

  return createServer((request, response) => {
    respond(request, response).catch((error) => {
      console.error(error);
      response.destroy();
    });
  });
}

async function readForm(request: IncomingMessage): Promise<URLSearchParams> {
  let text = "";
  for await (const chunk of request) text = (text + chunk).slice(0, FORM_LENGTH_MAX);
  return new URLSearchParams(text);
}

function filesIn(folder: URL, prefix: string): [path: string, file: URL][] {
  const names = readdirSync(folder).filter((name) => /\.(html|js)$/.test(name));
  return names.map((name) => [prefix + name, new URL(name, folder)]);
}
