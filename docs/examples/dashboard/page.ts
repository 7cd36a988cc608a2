/// <reference lib="dom" />
import { Ursula } from "@ursula/client";

type Numbers = Record<string, number>;

const events = new Ursula("/", { retryMs: Infinity }).stream<Numbers, Numbers>("shop/events");
// Three decimals, or more if a small total needs them.
const format = new Intl.NumberFormat(undefined, {
  maximumSignificantDigits: 3,
  roundingPriority: "morePrecision",
});
const list = document.querySelector("dl")!;
const status = document.querySelector("output")!;
addEventListener("error", ({ error }) => status.textContent = error.message);

document.querySelector("button")!.addEventListener("click", async () => {
  status.textContent = "";
  await events.append({ Orders: 1, Revenue: 10, "Orders on this page": 1 })
    .catch((error) => status.textContent = error.message);
});

// Whenever there are new events, ask for the totals.
const onWait = (reason?: Error) => status.textContent = reason ? "Reconnecting…" : "";
for await (const _ of events.open({ from: "now", onWait }).batches()) {
  const { state } = await events.state();
  list.replaceChildren(
    ...Object.entries(state).map(([name, total]) => {
      const card = document.createElement("div");
      const [term, value] = ["dt", "dd"].map((tag) =>
        card.appendChild(document.createElement(tag))
      );
      term!.dir = "auto";
      term!.textContent = name;
      value!.textContent = format.format(total);
      return card;
    }),
  );
  // Many events at once are shown together.
  await new Promise((resolve) => setTimeout(resolve, 250));
}
