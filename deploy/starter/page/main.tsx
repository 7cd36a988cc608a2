import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { loadAccount } from "./account.ts";
import { App } from "./App.tsx";
import { Login } from "./Login.tsx";

// Without a top-level await, which would block the chunks that import from this one.
loadAccount().then((account) => {
  // index.html has this element.
  createRoot(document.getElementById("app")!).render(
    <StrictMode>{account ? <App account={account} /> : <Login />}</StrictMode>,
  );
});
