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
    await join(operator);
    await operator.site.pause(5_000);
    const { code, stderr } = await operator.ctl("add-learner --node 4 --all");
    assert.equal(code, 0);
    assert.match(stderr, /removes other learners.*set-voters/);
  },
);

storyTest("a reader gets neither a vote nor a copy", { nodes: 1 }, async (operator) => {
  await join(operator, { role: "reader" });
  await operator.site.pause(3_000);
  for (const line of ["set-voters --voters 1,2", "add-learner --node 2 --all"]) {
    const { code, stderr } = await operator.ctl(line);
    assert.notEqual(code, 0);
    assert.match(stderr, /node 2 has the role reader/);
  }
  assert.equal(operator.nodes.filter((node) => operator.checks.members.has(node)).length, 1);
});
