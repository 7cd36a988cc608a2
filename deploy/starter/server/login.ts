import type { Ursula } from "@ursula/client";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { deleteCookie, setSignedCookie } from "hono/cookie";
import { parseSigned } from "hono/utils/cookie";
import { idOf, listOf, type Session } from "../shared.ts";
import type { Keys } from "./tokens.ts";
import { PATIENCE_MS } from "./ursula.ts";

const COOKIE = "chat_user";
const LOGIN_SECONDS = 7 * 86_400;
const NAME_LENGTH_MAX = 32;

/**
 * A login for a demo: any name, with one password. Replace it with your own accounts. The ID is part
 * of the names of streams, so use IDs without `/` and `*` that are never given to somebody else.
 */
export function createLogin(
  ursula: Ursula,
  ursulaUrls: readonly string[],
  keys: Keys,
  password: string,
) {
  async function userOf(request: Request): Promise<string | undefined> {
    const cookies = await parseSigned(
      request.headers.get("cookie") ?? "",
      keys.cookieSecret,
      COOKIE,
    );
    const [user, until] = (cookies[COOKIE] || "").split(":");
    return Date.now() < Number(until) ? user : undefined;
  }

  const routes = new Hono()
    .post("/login", bodyLimit({ maxSize: 1_000 }), async (c) => {
      const form = new URLSearchParams(await c.req.text());
      const name = (form.get("user") ?? "").trim().toLowerCase().normalize();
      if (name === "" || name.length > NAME_LENGTH_MAX) {
        return c.text(`A name has 1 to ${NAME_LENGTH_MAX} characters.`, 400);
      }
      if (form.get("password") !== password) {
        return c.text("The password is wrong.", 401);
      }
      const user = idOf(name);
      try {
        await ursula.stream(listOf(user)).create({ signal: AbortSignal.timeout(PATIENCE_MS) });
      } catch (error) {
        console.error(`A login has failed. Does Ursula work at ${ursulaUrls}? (${error})`);
        return c.text("Your chats can't be reached at the moment. Please try again later.", 503);
      }
      const value = `${user}:${Date.now() + LOGIN_SECONDS * 1000}`;
      const options = {
        httpOnly: true,
        sameSite: "Lax",
        maxAge: LOGIN_SECONDS,
      } as const;
      await setSignedCookie(c, COOKIE, value, keys.cookieSecret, options);
      return c.body(null, 204);
    })
    .post("/logout", (c) => {
      deleteCookie(c, COOKIE);
      return c.body(null, 204);
    })
    .get("/session", async (c) => {
      const user = await userOf(c.req.raw);
      c.header("cache-control", "no-store");
      if (!user) return c.text("Please log in.", 401);
      return c.json(
        {
          user,
          ursulaUrls,
          token: await keys.userToken(user),
        } satisfies Session,
      );
    });

  return { routes, userOf };
}
