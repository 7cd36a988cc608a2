/** States of folds in the console. */

import { consoleTest, createStream, openConsole, send } from "./console.ts";

consoleTest("a stream with a fold shows its state, which follows new messages", async ({ url }) => {
  const headers = { "content-type": "application/json" };
  await createStream(url, "folds/prices", "application/json", '[{"key":"tea","value":3.50}]');
  const fold = { method: "PUT", headers, body: '{"builtin":"latest-by-key"}' };
  await send(`${url}/folds/prices/fold`, fold);
  await using opened = await openConsole(url, "#/buckets/folds/prices");
  const { page, press, see } = opened;
  await see("latest-by-key");
  await see("All messages");
  await press("Show the state");
  await page.getByRole("complementary").getByText("3.50").waitFor();
  const append = { method: "POST", headers, body: '{"key":"milk","value":1}' };
  await send(`${url}/folds/prices`, append);
  await page.getByRole("complementary").getByText("milk").waitFor();
  await press("Back to the messages");
  await see("Incarnation");
});
