/// <reference lib="dom" />
import { hasCode, Ursula } from "@ursula/client";
import { send, unsent } from "./outbox.ts";
import { answerTo, type Question } from "./question.ts";

const ursula = new Ursula("/", { retryMs: Infinity });
const header = document.querySelector("header")!;
const status = document.querySelector("output")!;
addEventListener("unhandledrejection", ({ reason }) => status.textContent = reason.message);

/** The chats that the server is known to have. */
const followed = new Set<string>();
/** Later ids sort after earlier ones. */
const newId = () => `${Date.now()}-${Math.random().toString(36).slice(2)}`;

/** Sends what is typed in the header or in a card, and keeps the draft for a reload. */
function connectForm(place: HTMLElement, chatOf: () => string): void {
  const input = place.querySelector("input")!;
  input.value = sessionStorage.getItem(`draft/${place.id}`) ?? "";
  input.addEventListener("input", () => setDraft(place, input.value));
  place.addEventListener("submit", (event) => {
    event.preventDefault();
    const text = input.value;
    setDraft(place, "");
    ask(chatOf(), { id: newId(), text });
  });
}

function setDraft(place: HTMLElement, text: string): void {
  const input = place.querySelector("input")!;
  if (input.value !== text) input.value = text;
  sessionStorage.setItem(`draft/${place.id}`, text);
}

/** Returns the card of a chat, and adds it to the page if it is missing. */
function cardOf(chat: string): HTMLElement {
  const shown = document.getElementById(chat);
  if (shown) return shown;
  const card = document.importNode(document.querySelector("template")!.content, true)
    .querySelector("section")!;
  card.id = chat;
  connectForm(card, () => chat);
  document.querySelector("main")!.prepend(card);
  return card;
}

function lineOf(text: string, className = ""): HTMLElement {
  return Object.assign(document.createElement("p"), { textContent: text, className, dir: "auto" });
}

/** Changes a log, and scrolls to its end unless the reader has scrolled up. */
function update(log: Element, change: () => void): void {
  const isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 10;
  change();
  if (isAtEnd) log.scrollTop = log.scrollHeight;
}

/** Shows a question at once, and sends it. A refused one returns to a form, for another try. */
async function ask(chat: string, question: Question): Promise<void> {
  const card = cardOf(chat), log = card.querySelector("div")!;
  const line = log.appendChild(lineOf(question.text, "customer unsent"));
  line.id = answerTo(chat, question);
  log.scrollTop = log.scrollHeight;
  status.textContent = "";
  try {
    await send(ursula, chat, question);
    follow(chat);
  } catch (error) {
    line.remove();
    if (!followed.has(chat) && !log.firstChild && !card.querySelector("input")!.value) {
      card.remove();
    }
    status.textContent = `Please send your question again. ${(error as Error).message}`;
    const place = followed.has(chat) ? card : header;
    setDraft(place, `${question.text} ${place.querySelector("input")!.value}`.trim());
  }
}

/** Shows a chat from its beginning, and then live. */
async function follow(chat: string): Promise<void> {
  if (followed.has(chat)) return;
  followed.add(chat);
  const log = cardOf(chat).querySelector("div")!;
  for await (const question of ursula.stream<Question>(chat).open()) {
    const name = answerTo(chat, question), answer = lineOf("");
    update(log, () => {
      log.insertBefore(answer, log.querySelector(".unsent"));
      answer.before(lineOf(question.text, "customer"));
      document.getElementById(name)?.remove(); // the line from before it was sent
    });
    showAnswer(name, log, answer);
  }
}

/** Shows an answer while it is written. */
async function showAnswer(name: string, log: Element, line: Element): Promise<void> {
  line.textContent = "";
  try {
    for await (const words of ursula.stream<string>(name).open()) {
      update(log, () => line.append(words));
    }
  } catch (error) {
    // Another agent begins again if the first one has died.
    if (hasCode(error, "incarnation_mismatch")) return showAnswer(name, log, line);
    update(log, () => line.textContent = "Nobody could answer this. Please call us.");
  }
}

connectForm(header, () => `chats/${newId()}`);
document.querySelector("button[type=button]")!.addEventListener("click", () => {
  for (let order = 1; order <= 12; order++) {
    ask(`chats/${newId()}`, { id: newId(), text: `Where is my order ${order}?` });
  }
});
for (const { chat, question } of unsent()) ask(chat, question);
for await (const { name } of ursula.bucket("chats").streams()) follow(name);
