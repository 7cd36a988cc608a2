/**
 * A page for `react_test.ts`.
 *
 * @module
 */

/// <reference lib="dom" />

import { Ursula } from "@ursula/client";
import { createElement, StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";
import { useDurableChat } from "../../adapters/ai_react.ts";
import { useStream } from "../../adapters/react.ts";

const { server = "" } = globalThis as { server?: string };
const ursula = new Ursula(server);

/** Creates its client in each render, as many apps do with the transport of `useChat()`. */
function Chat() {
  const { messages } = useDurableChat({ ursula: new Ursula(server), stream: "chats/durable" });
  return createElement("output", null, messages.map(({ id }) => id).join());
}

function Messages() {
  const [name, setName] = useState("chats/tea");
  const stream = ursula.stream<string>(name);
  const { messages, status, error, hasEarlier, loadEarlier } = useStream(stream, { last: 2 });
  const button = (text: string, onClick: () => void) => createElement("button", { onClick }, text);
  const state = error ? `${status}: ${Object(error).code}` : status;
  return createElement(
    "main",
    null,
    createElement("p", null, `${name}: ${messages.join(" ")} (${state})`),
    hasEarlier && button("Earlier", () => void loadEarlier(1)),
    button("Cake", () => setName("chats/cake")),
  );
}

const root = document.body.appendChild(document.createElement("div"));
createRoot(root).render(
  createElement(StrictMode, null, createElement(Messages), createElement(Chat)),
);
