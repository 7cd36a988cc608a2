/// <reference lib="dom" />
import { Ursula, type UrsulaError } from "@ursula/client";
import { answerTo, type Question } from "./question.ts";

const ursula = new Ursula("/", { retryMs: Infinity });
const cards = document.querySelector("main")!;
const status = document.querySelector("output")!;
addEventListener("unhandledrejection", ({ reason }) => status.textContent = reason.message);

/** Calls `ask` when the form is sent. A refused question returns to the form, for another try. */
function onAsk(form: HTMLFormElement, ask: (text: string) => Promise<void>): void {
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    const input = form.querySelector("input")!, text = input.value;
    form.reset();
    status.textContent = "";
    try {
      await ask(text);
    } catch (error) {
      input.value = `${text} ${input.value}`.trim();
      status.textContent = `Please send your question again. ${(error as Error).message}`;
    }
  });
}

/** Shows an answer while it is written. */
async function showAnswer(name: string, line: HTMLElement): Promise<void> {
  line.textContent = "";
  try {
    for await (const words of ursula.stream<string>(name).open()) line.append(words);
  } catch (error) {
    // Another agent begins again if the first one has died.
    if ((error as UrsulaError).code === "incarnation_mismatch") return showAnswer(name, line);
    line.textContent = "Nobody could answer this. Please call us.";
  }
}

async function ask(chat: string, text: string): Promise<void> {
  const question = { id: Math.random().toString(36).slice(2), text };
  await ursula.stream(answerTo(chat, question)).create();
  await ursula.stream<Question>(chat).append(question);
}

/** Shows a chat from its beginning, and then live. */
async function show(chat: string): Promise<void> {
  const card = document.querySelector("template")!.content.firstElementChild!.cloneNode(true);
  cards.prepend(card);
  const [log, form] = (card as Element).children;
  onAsk(form as HTMLFormElement, (text) => ask(chat, text));
  for await (const question of ursula.stream<Question>(chat).open()) {
    const lines = [question.text, "…"].map((text) => {
      const line = document.createElement("p");
      line.textContent = text;
      return line;
    });
    log!.append(...lines);
    lines[0]!.className = "customer";
    showAnswer(answerTo(chat, question), lines[1]!);
  }
}

async function begin(text: string): Promise<void> {
  const chat = `chats/${Math.random().toString(36).slice(2)}`;
  await ursula.stream(chat).create();
  await ask(chat, text);
  show(chat);
}

onAsk(document.querySelector("header form")!, begin);
document.querySelector("button[type=button]")!.addEventListener("click", () => {
  for (let order = 1; order <= 12; order++) begin(`Where is my order ${order}?`);
});
for await (const { name } of ursula.bucket("chats").streams()) show(name);
