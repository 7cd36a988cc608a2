import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { PassThrough } from "node:stream";
import { NodejsRequest } from "./nodejs_request.ts";

/** How Node tells of the end of a body. */
const ENDS: Record<string, (message: PassThrough) => unknown> = {
  complete: (message) => Object.assign(message, { complete: true }).end(),
  "reset with HTTP/2": (message) => Object.assign(message, { complete: true, aborted: true }).end(),
  closed: (message) => message.destroy(),
  failed: (message) => message.destroy(new Error("ECONNRESET")),
};

Deno.test("NodejsRequest never passes the first part of a body off as all of it", async () => {
  for (const [name, end] of Object.entries(ENDS)) {
    for (const how of ["whole", "streamed", "streamed, once the body has ended"]) {
      const fields = { method: "POST", headers: {}, httpVersionMajor: 2 };
      const message = Object.assign(new PassThrough(), fields);
      // An `IncomingMessage` only emits errors if it has a listener for them.
      message.on("error", () => {});
      // The only parts that are used.
      const incoming = message as unknown as IncomingMessage;
      const request = new NodejsRequest(incoming, "http", {} as ServerResponse, false);
      const bytes = how === "whole" ? request.bytes() : new Response(request.body).bytes();
      if (how === "streamed") await once(message, "resume");
      message.write("part");
      end(message);
      const read = await bytes.then((all) => new TextDecoder().decode(all), () => undefined);
      assert.equal(read, name === "complete" ? "part" : undefined, name);
    }
  }
});
