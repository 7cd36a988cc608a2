/** The backlog of a subscription. */

import { Ursula } from "../../client/mod.ts";
import { consoleTest, createStream, openConsole } from "./console.ts";

consoleTest("a backlog is marked as an estimate, unless there is none", async (server) => {
  const ursula = new Ursula(server.url);
  for (const name of ["orders", "mails"]) {
    await ursula.subscription(name).create({ pattern: `${name}/*` });
  }
  await createStream(server.url, "orders/1", "application/json", "[1,2,3,4,5]");
  await using opened = await openConsole(server.adminUrl, "#/subscriptions");
  const cell = (row: string, name: string) =>
    opened.page.getByRole("row", { name: row }).getByRole("gridcell", { name, exact: true });
  await cell("mails", "0").waitFor();
  await cell("orders", "~5").click();
  await opened.see("~5 messages");
  await opened.see("~ marks an estimate");
});
