/** The TypeScript driver as a Cloudflare Worker. Each request has one command. */

import { Ursula } from "../../../client/mod.ts";
import { TypeScriptDriver } from "./typescript.ts";

// Outside of an invocation, workerd forbids timers, requests and random numbers. The Worker only
// starts if creating a client and a stream object needs none of them.
new Ursula("http://127.0.0.1").stream("never/used");

/** Keeps the client and its stream objects from one invocation to the next. */
const driver = new TypeScriptDriver(
  ["append batch", "follow", "invocations", "json text", "listings", "state readers"],
);

export default {
  async fetch(request: Request): Promise<Response> {
    const command = await request.text();
    const body = new ReadableStream({
      start(controller) {
        const write = (line: string) => controller.enqueue(new TextEncoder().encode(`${line}\n`));
        driver.handle(command, write).then(() => controller.close());
      },
    });
    return new Response(body);
  },
};
