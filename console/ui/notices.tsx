import type { ComponentChildren } from "preact";
import { health } from "../api/health.ts";
import { connection, isForOperators, needsToken, token } from "../api/server.ts";
import { hashOf } from "../route.ts";
import { formatClock } from "../text/numbers.ts";
import { CopyButton } from "./command.tsx";
import { Icon } from "./icon.tsx";
import { useStore } from "./store.ts";
import { isEnteringToken } from "./token.tsx";

/** Messages above all pages: whether the server works, and what to do if it doesn't. */
export function Notices() {
  const { isUp, lostAtMs = 0 } = useStore(connection);
  const isRefused = useStore(needsToken);
  const state = useStore(health);
  return (
    <div class="notices" role="status">
      {!isUp
        ? (
          <Notice severity="page">
            The server doesn't respond. Retrying… What you see is from{" "}
            {formatClock(lostAtMs)}. Check whether the server runs and your network works, or open
            the console of another node.
          </Notice>
        )
        : isRefused
        ? <TokenNotice />
        : state === undefined || state.severity === "ok"
        ? null
        : <Notice severity={state.severity} commands={state.commands}>{state.sentence}</Notice>}
    </div>
  );
}

/** Shows briefly that everything works, or links to what fails although the cluster works. */
export function HealthyMark() {
  const state = useStore(health);
  const { isUp } = useStore(connection);
  if (!isUp || state?.severity !== "ok") return null;
  const { sentence, failing } = state;
  if (failing === undefined) return <p class="healthy">{sentence}</p>;
  if (!isForOperators) return <p class="healthy failing">{sentence}</p>;
  const [page = "cluster", other] = failing;
  if (other === undefined) return <a class="healthy failing" href={hashOf({ page })}>{sentence}</a>;
  return (
    <p class="healthy failing">
      <span>
        Streams work, but <a href={hashOf({ page })}>{page}</a> and{" "}
        <a href={hashOf({ page: other })}>{other} fail</a>.
      </span>
    </p>
  );
}

function Notice(
  { severity, commands = [], children }: {
    readonly severity: "page" | "ticket";
    readonly commands?: readonly string[];
    readonly children: ComponentChildren;
  },
) {
  const [first, ...others] = commands;
  return (
    <div class={severity === "page" ? "notice urgent" : "notice later"}>
      <Icon name="warning" />
      <div>
        <p>{children}</p>
        {first === undefined ? null : <Steps command={first} />}
        {others.length === 0 ? null : (
          <details>
            <summary>If that doesn't help</summary>
            {others.map((command) => <Steps key={command} command={command} />)}
          </details>
        )}
      </div>
    </div>
  );
}

function Steps({ command }: { command: string }) {
  return (
    <div class="command whole">
      <code>{command}</code>
      <CopyButton text={command} label="Copy the command" />
    </div>
  );
}

function TokenNotice() {
  const hasToken = useStore(token) !== "";
  return (
    <div class="notice">
      <Icon name="key" />
      <p>
        {hasToken
          ? "The server rejects this access token. It may be wrong or have expired."
          : "The server asks for an access token."}
      </p>
      <button type="button" class="primary" onClick={() => isEnteringToken.value = true}>
        Enter a token
      </button>
    </div>
  );
}
