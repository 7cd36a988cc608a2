/** A create stores its first messages together with the stream, or none of them. */

import assert from "node:assert/strict";
import { dropResponse } from "../faults.ts";
import { writes } from "../network.ts";
import { forEach, type Scenario } from "../scenario.ts";
import { JSON_TYPE, TEXT_TYPE } from "../server.ts";

const MESSAGES = {
  "three events": ["opened", { fee: "1 €" }, ["closed"]],
  "one array": [[1, 2]],
  "one empty array": [[]],
  "nothing": [],
};

export const FIRST_MESSAGES: Scenario[] = [
  ...forEach(MESSAGES, (what, messages) => ({
    name: `a stream begins with ${what}, and a second create adds nothing`,
    everyRuntime: what === "three events",
    async run({ client, server, stream }) {
      const isNew = await client.run({ op: "createWith", stream, messages });
      // Without messages, a repeated request can't tell who has created the stream.
      if (messages.length > 0) assert.equal(isNew, true);
      assert.equal(await client.run({ op: "createWith", stream, messages: ["again"] }), false);
      await client.run({ op: "append", stream, message: "next" });
      assert.deepEqual(await server.messages(stream), [...messages, "next"]);
    },
  })),
  ...forEach({ "new": true, "somebody else's": false }, (whose, isNew) => ({
    name: `after a lost response, a create knows that the stream is ${whose}`,
    async run({ client, network, server, stream }) {
      if (!isNew) await server.create(stream);
      network.inject(writes, dropResponse, 1);
      assert.equal(await client.run({ op: "createWith", stream, messages: [1, 2] }), isNew);
      assert.deepEqual(await server.messages(stream), isNew ? [1, 2] : []);
    },
  })),
  {
    name: "a byte stream takes one message, and refuses to join several",
    async run({ client, server, stream }) {
      const create = { op: "createWith", stream, bytes: true } as const;
      assert.ok((await client.start({ ...create, messages: ["a", "b"] }).ended()).error);
      assert.equal(await client.run({ ...create, messages: ["1 €"] }), true);
      assert.equal(await server.text(stream), "1 €");
    },
  },
  ...forEach({ [JSON_TYPE]: '["old","new"]', [TEXT_TYPE]: "oldnew" }, (type, expected) => ({
    name: `a fork of ${type} has them after the messages of its source`,
    needs: ["forks"],
    async run({ client, server, stream }) {
      const forkOf = `${stream}-source`;
      await server.create(forkOf, ["old"], type);
      const create = { op: "createWith", stream, forkOf, messages: ["new"] } as const;
      assert.deepEqual([await client.run(create), await client.run(create)], [true, false]);
      assert.equal(await server.text(stream), expected);
    },
  })),
];
