import assert from "node:assert/strict";
import { storyTest, succeed } from "./story.ts";

storyTest("restore says that it has ended if it is interrupted while it lets go of its backup", {
  nodes: 1,
  coldBackend: "s3",
}, async (operator) => {
  await succeed(operator, "backup");
  operator.site.http.observers.add(({ method, url }) => {
    if (method === "DELETE" && url.pathname.includes("/holds/")) operator.command?.interrupt();
  });
  const { stderr } = await operator.ctl("restore /writers --as /restored --yes");
  assert.match(stderr, /interrupted: the restore has already ended/);
});
