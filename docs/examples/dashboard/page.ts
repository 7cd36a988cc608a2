/// <reference lib="dom" />
import { Ursula } from "@ursula/client";

type Numbers = Record<string, number>;

const events = new Ursula("/", { retryMs: Infinity }).stream<Numbers, Numbers>("shop/events");
const list = document.querySelector("dl")!;
const status = document.querySelector("output")!;
addEventListener("unhandledrejection", ({ reason }) => status.textContent = reason.message);

document.querySelector("button")!.addEventListener("click", async () => {
  await events.append({ Orders: 1, Revenue: 10, "Orders on this page": 1 });
});

// Whenever there are new events, ask for the totals.
for await (const _ of events.open({ from: "now" }).batches()) {
  const { state } = await events.state();
  list.replaceChildren(
    ...Object.entries(state).map(([name, total]) => {
      const card = document.createElement("div");
      const [term, value] = ["dt", "dd"].map((tag) =>
        card.appendChild(document.createElement(tag))
      );
      term!.textContent = name;
      value!.textContent = total.toLocaleString();
      return card;
    }),
  );
  // Many events at once are shown together.
  await new Promise((resolve) => setTimeout(resolve, 250));
}
