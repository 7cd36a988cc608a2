import assert from "node:assert/strict";
import { join } from "./procedures.ts";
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

storyTest(
  "add-learner warns if the cluster will remove the learner again",
  { nodes: 3 },
  async (operator) => {
    await succeed(operator, "set-voters --voters 1,2");
    assert.equal((await operator.ctl("add-learner --node 3 --all")).stderr, "");
    await join(operator, { role: "reader" });
    await operator.site.pause(5_000);
    const { code, stderr } = await operator.ctl("add-learner --node 4 --all");
    assert.equal(code, 0);
    assert.match(stderr, /removes other learners.*set-voters/);
  },
);
