import { generateId } from "ai";
import { useEffect, useState } from "react";
import { isChatId } from "../shared.ts";
import { type Account, changeAccount } from "./account.ts";
import { Chat } from "./Chat.tsx";
import { useChatList } from "./list.ts";

/** The id of the open chat is in the address, also before its first question. */
function idInAddress(): string {
  if (!isChatId(location.hash.slice(1))) {
    history.replaceState(null, "", `#${generateId()}`);
  }
  return location.hash.slice(1);
}

export function App({ account }: { account: Account }) {
  const [id, setId] = useState(idInAddress);
  const [isListOpen, setListOpen] = useState(false);
  useEffect(() => {
    const follow = () => setId(idInAddress());
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);

  const chats = useChatList(account, id);
  const open = chats.find((chat) => chat.id === id);
  const unread = chats.reduce(
    (sum, chat) => sum + (chat === open ? 0 : chat.answers - chat.read),
    0,
  );

  async function remove() {
    if (!confirm("Delete this chat?")) return;
    const response = await fetch(`/api/chats/${id}`, { method: "DELETE" })
      .catch(() => undefined);
    if (response?.ok) location.hash = generateId();
    else alert("The chat couldn't be deleted. Please try again.");
  }

  async function logOut() {
    const problem = await changeAccount("logout");
    if (problem) alert(problem);
  }

  return (
    <div className={isListOpen ? "app list-open" : "app"}>
      <nav aria-label="Chats" onClick={() => setListOpen(false)}>
        <button type="button" onClick={() => location.hash = generateId()}>
          New chat
        </button>
        <ul>
          {chats.map((chat) => (
            <li key={chat.id}>
              <a
                href={`#${chat.id}`}
                aria-current={chat === open ? "page" : undefined}
              >
                <span className="title">{chat.title}</span>
                {chat !== open && <Unread count={chat.answers - chat.read} />}
              </a>
            </li>
          ))}
        </ul>
        <footer>
          <span className="title">{account.user}</span>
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
        <Chat key={id} id={id} account={account} />
      </main>
    </div>
  );
}

function Unread({ count }: { count: number }) {
  return count > 0 && <span className="unread" aria-label={`${count} unread`}>{count}</span>;
}
