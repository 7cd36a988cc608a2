import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { generateKeyPairSync, sign } from "node:crypto";
import { Ursula, type WebhookOptions } from "../mod.ts";

const OWN = { subscription: "s" };

/** A client whose server has one key, until `keys` is emptied. */
function given() {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const keys = [{ ...publicKey.export({ format: "jwk" }), kid: "a" }];
  const ursula = new Ursula("http://node", {
    fetch: () => Promise.resolve(Response.json({ keys })),
  });
  function signed(root = "http://node/v1/stream") {
    const callback_url = `${root}/__ds/subscriptions/s/callback`;
    const body = JSON.stringify({ callback_url, generation: 1, streams: [], wake_id: "é" });
    const seconds = Math.floor(Date.now() / 1000);
    const signature = sign(null, Buffer.from(`${seconds}.${body}`), privateKey);
    const header = `t=${seconds},kid=a,ed25519=${signature.toString("base64url")}`;
    return { body, header };
  }
  function receive(root?: string, options: WebhookOptions = OWN) {
    const { body, header } = signed(root);
    const headers = { "webhook-signature": header };
    return ursula.webhook(new Request("http://worker", { method: "POST", headers, body }), options);
  }
  return { ursula, keys, signed, receive };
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

Deno.test("webhook() takes a body and headers in the shapes that frameworks have", async () => {
  const { ursula, signed } = given();
  const { body: text, header } = signed();
  const bytes = new TextEncoder().encode(text);
  for (const body of [text, bytes, bytes.buffer, Buffer.from(` ${text}`).subarray(1)]) {
    for (
      const headers of [
        new Headers({ "webhook-signature": header }),
        { "webhook-signature": header, ":path": "/", "set-cookie": ["a", "b"], other: undefined },
        { "Webhook-Signature": header },
        { "webhook-signature": [header] },
      ]
    ) assert.equal((await ursula.webhook(body, headers, OWN)).subscription, "s");
  }
  const headers = { "webhook-signature": header };
  const refused = { code: "invalid_signature" };
  await assert.rejects(ursula.webhook(`${text} `, headers, OWN), refused);
  await assert.rejects(ursula.webhook(text, {}, OWN), refused);
  await assert.rejects(ursula.webhook(text, headers, { subscription: "other" }), {
    code: "wrong_subscription",
  });
});

Deno.test("webhook() explains that it can't verify a body that was already parsed", async () => {
  const { ursula, signed } = given();
  const { body, header } = signed();
  for (const parsed of [JSON.parse(body), undefined]) {
    await assert.rejects(ursula.webhook(parsed, { "webhook-signature": header }, OWN), {
      name: "TypeError",
      message: /raw body/,
    });
  }
  await assert.rejects(ursula.webhook(body, undefined as never, OWN), {
    name: "TypeError",
    message: /headers/,
  });
});

Deno.test("webhook() needs a subscription: a name, a list or a function", async () => {
  const { receive, ursula, signed } = given();
  const is = (own: string) => (id: string) => id === own;
  const isLater = (own: string) => (id: string) => Promise.resolve(id === own);
  for (const subscription of ["s", ["a", "s"], is("s"), isLater("s")]) {
    assert.equal((await receive(undefined, { subscription })).subscription, "s");
  }
  for (const subscription of ["ss", [], ["ss"], is("a"), isLater("a")]) {
    await assert.rejects(receive(undefined, { subscription }), { code: "wrong_subscription" });
  }
  const { body, header } = signed(), headers = { "webhook-signature": header };
  for (const options of [undefined, {}, { subscription: "" }, { subscription: true }]) {
    await assert.rejects(ursula.webhook(body, headers, options as never), {
      name: "TypeError",
      message: /needs the option subscription/,
    });
  }
});
