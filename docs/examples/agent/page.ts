/// <reference lib="dom" />
import { Ursula } from "@ursula/client";
import type { AgentEvent } from "./agent.ts";

const find = (selector: string) => document.querySelector<HTMLElement>(selector)!;
const status = find("output");
addEventListener("unhandledrejection", ({ reason }) => status.textContent = reason.message);

find("form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const body = document.querySelector("input")!.value;
  location.hash = await (await fetch("/start", { method: "POST", body })).text();
});
addEventListener("hashchange", () => location.reload());

/** Shows a run from its beginning, and then live. The client continues after a lost connection. */
async function show(id: string): Promise<void> {
  status.textContent = "Working… You can reload this page, or open its address on another device.";
  for await (const event of new Ursula("/").stream<AgentEvent>(`runs/${id}`).open()) {
    if (event.question) find("h1").textContent = event.question;
    if (event.step) {
      find("ol").append(Object.assign(document.createElement("li"), { textContent: event.step }));
    }
    if (event.text) find("p").append(event.text);
  }
  status.textContent = "Done";
}
if (location.hash) await show(location.hash.slice(1));
