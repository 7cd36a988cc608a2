import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { type Account, loadAccount, useIsExpired } from "./account.ts";
import { App } from "./App.tsx";
import { Login } from "./Login.tsx";

function Page({ account }: { account?: Account }) {
  const isExpired = useIsExpired();
  return account && !isExpired ? <App account={account} /> : <Login lastUser={account?.user} />;
}

// Without a top-level await, which would block the chunks that import from this one.
loadAccount().then((account) => {
  // index.html has this element.
  createRoot(document.getElementById("app")!).render(
    <StrictMode>
      <Page account={account} />
    </StrictMode>,
  );
});
