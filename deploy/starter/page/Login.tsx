import { type SubmitEvent, useState } from "react";
import { changeAccount } from "./account.ts";

export function Login() {
  const [error, setError] = useState("");
  const [isBusy, setBusy] = useState(false);
  async function logIn(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    setError("");
    setBusy(true);
    setError(await changeAccount("login", Object.fromEntries(new FormData(event.currentTarget))));
    setBusy(false);
  }
  return (
    <form className="login" onSubmit={logIn}>
      <h1>Welcome</h1>
      <p>Log in with any name to see its chats.</p>
      <label>
        Name
        <input
          name="user"
          dir="auto"
          autoComplete="username"
          autoCapitalize="none"
          required
          autoFocus
        />
      </label>
      <label>
        Password
        <input
          name="password"
          type="password"
          autoComplete="current-password"
          required
        />
      </label>
      {error && <p role="alert" className="problem">{error}</p>}
      <button type="submit" className="primary">{isBusy ? "Logging in…" : "Log in"}</button>
    </form>
  );
}
