import { openChat } from "./chat.js";

const { login, logout, ask } = document.forms;
const log = document.querySelector("main");
const status = document.querySelector("output");
addEventListener("unhandledrejection", ({ reason }) => status.textContent = reason.message);

async function getSession() {
  const response = await fetch("/session");
  login.hidden = response.ok;
  logout.hidden = ask.hidden = !response.ok;
  if (!response.ok) throw new Error("Please log in.");
  return response.json();
}

function addLine(className, textContent) {
  return log.appendChild(Object.assign(document.createElement("p"), { className, textContent }));
}

async function showAnswer(question, line) {
  line.textContent = "";
  try {
    for await (const words of chat.answerTo(question).open()) line.append(words);
  } catch (error) {
    // If the worker dies in the middle of an answer, the next one begins again.
    if (error.code === "incarnation_mismatch") return showAnswer(question, line);
    line.textContent = "There is no answer. Please ask again.";
  }
}

const chat = await openChat(getSession);
ask.addEventListener("submit", (event) => {
  event.preventDefault();
  chat.ask(ask.elements.text.value);
  ask.reset();
});
// All earlier questions, and then new ones, also from other tabs.
for await (const question of chat.questions.open()) {
  addLine("question", question.text);
  showAnswer(question, addLine("answer", ""));
}
