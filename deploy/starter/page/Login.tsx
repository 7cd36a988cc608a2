import { type SubmitEvent, useState } from "react";
import { nameOf } from "../shared.ts";
import { changeAccount } from "./account.ts";

/** `lastUser` is the one whose login has expired. */
export function Login({ lastUser }: { lastUser?: string }) {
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
      <p>
        {lastUser
          ? "Your login has expired. Log in again to continue with your drafts."
          : "Log in with any name to see its chats."}
      </p>
      <label>
        Name
        <input
          name="user"
          dir="auto"
          autoComplete="username"
          autoCapitalize="none"
          defaultValue={lastUser && nameOf(lastUser)}
          required
          autoFocus={!lastUser}
        />
      </label>
      <label>
        Password
        <input
          name="password"
          type="password"
          autoComplete="current-password"
          required
          autoFocus={Boolean(lastUser)}
        />
      </label>
      {error && <p role="alert" className="problem">{error}</p>}
      <button type="submit" className="primary">{isBusy ? "Logging in…" : "Log in"}</button>
    </form>
  );
}
