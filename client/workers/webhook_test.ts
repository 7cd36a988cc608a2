import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { generateKeyPairSync, sign } from "node:crypto";
import { Ursula, type WebhookOptions } from "../mod.ts";

/** A client whose server has one key, until `keys` is emptied. */
function given() {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const keys = [{ ...publicKey.export({ format: "jwk" }), kid: "a" }];
  const ursula = new Ursula("http://node", {
    fetch: () => Promise.resolve(Response.json({ keys })),
  });
  function receive(root = "http://node/v1/stream", options?: WebhookOptions) {
    const callback_url = `${root}/__ds/subscriptions/s/callback`;
    const body = JSON.stringify({ callback_url, generation: 1, streams: [] });
    const seconds = Math.floor(Date.now() / 1000);
    const signature = sign(null, Buffer.from(`${seconds}.${body}`), privateKey);
    const header = `t=${seconds},kid=a,ed25519=${signature.toString("base64url")}`;
    const headers = { "webhook-signature": header };
    return ursula.webhook(new Request("http://worker", { method: "POST", headers, body }), options);
  }
  return { keys, receive };
}

Deno.test("webhook() stops accepting a key that the server no longer has", async () => {
  const { keys, receive } = given();
  const { now } = Date;
  assert.equal((await receive()).generation, 1);
  keys.length = 0;
  assert.equal((await receive()).generation, 1, "known keys need no request");
  Date.now = () => now() + 301_000;
  try {
    await assert.rejects(receive(), { code: "invalid_signature" });
  } finally {
    Date.now = now;
  }
});

Deno.test("webhook() explains that it can't serve the subscription of a bucket", async () => {
  await assert.rejects(given().receive("http://node/shop"), /create it with subscription\(\)/);
});

Deno.test("webhook() doesn't take the host v1 and the bucket stream for the root", async () => {
  const { receive } = given(), options = { subscription: "s" };
  await assert.rejects(receive("http://v1/stream", options), { code: "wrong_subscription" });
  assert.equal((await receive("http://v1/v1/stream", options)).subscription, "s");
});
