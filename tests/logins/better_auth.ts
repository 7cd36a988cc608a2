/**
 * Better Auth, with the claims of `docs/login.md`, and the code of `docs/access.md` in the browser.
 *
 * @module
 */

import { load, type Untyped } from "../adapters/libraries.ts";
import { appOf, example, type Login, openApp, TOKEN_SECONDS } from "./login.ts";

const TABLES = ["user", "session", "account", "verification", "jwks"];
const ORGANIZATION_TABLES = ["organization", "member", "invitation"];

/** Starts the app. */
export async function startBetterAuth(): Promise<Login> {
  const library = await load("better-auth", "better-auth/plugins", "better-auth/adapters/memory");
  const exposed = "Object.assign(globalThis, { auth, ursula, signOut: () => auth.signOut() });";
  const app = await appOf(await example("browser") + exposed);
  let issued = 0;
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const { pathname } = new URL(request.url);
    if (pathname === "/api/auth/token") issued++;
    if (pathname.startsWith("/api/auth/")) return auth.handler(request);
    return new Response(app, { headers: { "content-type": "text/html" } });
  });
  const origin: string = `http://127.0.0.1:${server.addr.port}`;
  const tables: Record<string, Untyped[]> = Object.fromEntries(
    [...TABLES, ...ORGANIZATION_TABLES].map((name) => [name, []]),
  );
  const backend = await example("auth.ts", "docs/login.md");
  const claims = backend.slice(backend.indexOf("type Member")).replace(/^export /gm, "");
  const source = `export default (auth) => { ${claims}; return definePayload; }`;
  const module = await import(`data:application/typescript,${encodeURIComponent(source)}`);
  const definePayload = (session: Untyped) => module.default(auth)(session);
  const jwt = { definePayload, expirationTime: `${TOKEN_SECONDS}s` };
  const auth: Untyped = library.betterAuth({
    plugins: [library.organization(), library.jwt({ jwt })],
    baseURL: origin,
    secret: crypto.randomUUID() + crypto.randomUUID(),
    database: library.memoryAdapter(tables),
    emailAndPassword: { enabled: true },
    telemetry: { enabled: false },
  });
  const { adapter } = await auth.$context;
  return {
    entry: { issuer: origin, audience: origin, jwks_url: `${origin}/api/auth/jwks` },
    get issued() {
      return issued;
    },
    async signIn(page, name, nodes) {
      await openApp(page, origin, nodes);
      const user = { name, email: `${name}@example.com`, password: "a long password" };
      const signUp = `auth.signUp.email(${JSON.stringify(user)})`;
      return await page.evaluate(`${signUp}.then(({ data }) => data.user.id)`);
    },
    async organize([owner, ...members]) {
      const body = { name: "Acme", slug: "acme", userId: owner };
      const { id } = await auth.api.createOrganization({ body });
      for (const userId of members) {
        await auth.api.addMember({ body: { userId, organizationId: id, role: "member" } });
      }
      return id;
    },
    removeMember: (value) =>
      adapter.delete({ model: "member", where: [{ field: "userId", value }] }),
    // As at the end of its `rotationInterval`: the next token makes it create and publish a key.
    rotate: () => Promise.resolve(tables.jwks?.forEach((key) => key.expiresAt = new Date())),
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}
