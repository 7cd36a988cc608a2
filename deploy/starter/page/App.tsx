import { type MouseEvent, useState } from "react";
import { nameOf } from "../shared.ts";
import { type Account, changeAccount } from "./account.ts";
import { newChat, useOpenChat } from "./address.ts";
import { Chat } from "./Chat.tsx";
import { useChatList } from "./list.ts";

export function App({ account }: { account: Account }) {
  const { id, question, goTo, begin } = useOpenChat();
  const [isListOpen, setListOpen] = useState(false);

  const chats = useChatList(account, id);
  const open = chats.find((chat) => chat.id === id);
  const unread = chats.reduce(
    (sum, chat) => sum + (chat === open ? 0 : chat.answers - chat.read),
    0,
  );

  function follow(event: MouseEvent, id: string) {
    // With these keys, the browser opens another tab.
    if (!(event.ctrlKey || event.metaKey || event.shiftKey)) goTo(id);
  }

  async function remove() {
    if (!confirm("Delete this chat?")) return;
    goTo(newChat());
    const response = await fetch(`/api/chats/${id}`, { method: "DELETE" })
      .catch(() => undefined);
    if (!response?.ok) alert("The chat couldn't be deleted. Please try again.");
    else if (response.status !== 204) alert(await response.text());
  }

  async function logOut() {
    const problem = await changeAccount("logout");
    if (problem) alert(problem);
  }

  return (
    <div className={isListOpen ? "app list-open" : "app"}>
      <nav aria-label="Chats" onClick={() => setListOpen(false)}>
        <button type="button" onClick={() => goTo(newChat())}>
          New chat
        </button>
        <ul>
          {chats.map((chat) => (
            <li key={chat.id}>
              <a
                href={`#${chat.id}`}
                onClick={(event) => follow(event, chat.id)}
                aria-current={chat === open ? "page" : undefined}
              >
                <span className="title">{chat.title}</span>
                {chat !== open && <Unread count={chat.answers - chat.read} />}
              </a>
            </li>
          ))}
        </ul>
        <footer>
          <span className="title">{nameOf(account.user)}</span>
          <button type="button" className="quiet" onClick={logOut}>
            Log out
          </button>
        </footer>
      </nav>
      <div className="backdrop" onClick={() => setListOpen(false)} />
      <main>
        <header>
          <button
            type="button"
            className="menu"
            aria-expanded={isListOpen}
            onClick={() => setListOpen(true)}
          >
            Chats <Unread count={unread} />
          </button>
          <h1 className="title">{open?.title ?? "New chat"}</h1>
          {open && (
            <button type="button" className="quiet" onClick={remove}>
              Delete
            </button>
          )}
        </header>
        <Chat key={id} {...{ id, account, question, begin }} />
      </main>
    </div>
  );
}

function Unread({ count }: { count: number }) {
  return count > 0 && <span className="unread" aria-label={`${count} unread`}>{count}</span>;
}
