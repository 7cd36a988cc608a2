// Agents that answer in many chats at the same time.

import { Ursula } from "@ursula/client";
import { servePage, startUrsula } from "../app.ts";
import { answer } from "./agent.ts";
import { answerTo, type Question } from "./question.ts";

const server = await startUrsula("support");
const ursula = new Ursula(server, { retryMs: Infinity });
for (const name of ["chats", "answers"]) await ursula.bucket(name).create();

const agents = ursula.subscription("agents");
await agents.create({
  pattern: "chats/*",
  // If this program dies, another one gets its chats after this time.
  leaseMs: 5_000,
  concurrency: 100,
  // What fails five times is noted here, so that a person can answer.
  deadLetterStream: "support/unanswered",
});

agents.consume<Question>(async ({ stream, message: question, write }) => {
  // The page shows each word at once. After a crash, the answer begins again.
  await write(answerTo(stream, question), ({ signal }) => answer(question.text, signal));
}, { concurrency: 100, onError: (error) => console.log(`${error}`) });

await servePage("support", 8004, server);
