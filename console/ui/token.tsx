import { useState } from "preact/hooks";
import { needsToken, token } from "../api/server.ts";
import { tokenIn } from "../text/token.ts";
import { Dialog, Field } from "./dialog.tsx";
import { Icon } from "./icon.tsx";
import { createStore, useStore } from "./store.ts";

/** Whether the dialog for the access token is open. */
export const isEnteringToken = createStore(false);

/** The dialog for the access token, and a button to change an existing token. */
export function Token() {
  const isNeeded = useStore(needsToken);
  const hasToken = useStore(token) !== "";
  const isOpen = useStore(isEnteringToken);
  return (
    <>
      {hasToken && !isNeeded
        ? (
          <button type="button" onClick={() => isEnteringToken.value = true}>
            <Icon name="key" />
            Token
          </button>
        )
        : null}
      {isOpen ? <TokenDialog onClose={() => isEnteringToken.value = false} /> : null}
    </>
  );
}

function TokenDialog({ onClose }: { onClose: () => void }) {
  const [text, setText] = useState(token.value);
  const use = () => {
    token.value = tokenIn(text);
    // The current page stays open until the server rejects the new token too.
    needsToken.value = false;
    return Promise.resolve();
  };
  return (
    <Dialog title="Access token" action="Use this token" onAction={use} onClose={onClose}>
      {/* Password managers save a token with a name. */}
      <input
        class="hidden"
        name="username"
        autocomplete="username"
        value="Ursula"
        readOnly
        tabIndex={-1}
        aria-hidden="true"
      />
      <Field
        label="Token"
        hint="The console only keeps it in memory. After a reload, enter it again, or let your password manager do it."
      >
        <input
          type="password"
          name="password"
          autocomplete="current-password"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </Field>
    </Dialog>
  );
}
