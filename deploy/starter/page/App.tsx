import { type MouseEvent, useEffect, useRef, useState } from "react";
import { nameOf, shorten } from "../shared.ts";
import { type Account, changeAccount } from "./account.ts";
import { newChat, useOpenChat } from "./address.ts";
import { Chat } from "./Chat.tsx";
import { deleteDrafts } from "./drafts.ts";
import { useChatList, useUnsentChats } from "./list.ts";
import { useArrivals } from "./unsent.ts";

export function App({ account }: { account: Account }) {
  const { id, question, goTo, begin } = useOpenChat();
  const [isListOpen, setListOpen] = useState(false);
  const menu = useRef<HTMLButtonElement>(null);
  const list = useRef<HTMLElement>(null);

  const chats = useChatList(account, id);
  const unsent = useUnsentChats(chats);
  useArrivals(account, chats);
  const open = chats.find((chat) => chat.id === id);
  // A chat is only listed once the backend has its first question.
  const unlisted = [...unsent].filter(([id]) => !chats.some((chat) => chat.id === id))
    .map(([id, text]) => ({ id, title: shorten(text), answers: 0, read: 0 }));
  const rows = [...unlisted, ...chats];
  const title = rows.find((chat) => chat.id === id)?.title ?? "New chat";
  const unread = chats.reduce(
    (sum, chat) => sum + (chat === open ? 0 : chat.answers - chat.read),
    0,
  );

  // On a narrow screen, the list is a drawer.
  const closeList = () => setListOpen(false);
  useEffect(() => {
    if (!isListOpen) return;
    list.current?.querySelector("button")?.focus();
    const onKeyDown = (event: KeyboardEvent) => event.key === "Escape" && closeList();
    // A wide screen has no menu button, and no backdrop to click.
    const onResize = () => menu.current?.offsetParent || closeList();
    addEventListener("keydown", onKeyDown);
    addEventListener("resize", onResize);
    return () => {
      removeEventListener("keydown", onKeyDown);
      removeEventListener("resize", onResize);
      // A chat that has just opened keeps the focus.
      if (!document.activeElement?.closest("main")) menu.current?.focus();
    };
  }, [isListOpen]);

  function follow(event: MouseEvent, id: string) {
    // With these keys, the browser opens another tab.
    if (!(event.ctrlKey || event.metaKey || event.shiftKey)) goTo(id);
  }

  async function remove() {
    if (!confirm("Delete this chat?")) return;
    goTo(newChat());
    const response = await account.fetch(`/api/chats/${id}`, { method: "DELETE" })
      .catch(() => undefined);
    if (!response?.ok) return alert("The chat couldn't be deleted. Please try again.");
    deleteDrafts(id);
    if (response.status !== 204) alert(await response.text());
  }

  async function logOut() {
    const problem = await changeAccount("logout");
    if (problem) alert(problem);
  }

  return (
    <div className={isListOpen ? "app list-open" : "app"}>
      <nav aria-label="Chats" ref={list} onClick={closeList}>
        <button type="button" onClick={() => goTo(newChat())}>
          New chat
        </button>
        <ul>
          {rows.map((chat) => (
            <li key={chat.id}>
              <a
                href={`#${chat.id}`}
                onClick={(event) => follow(event, chat.id)}
                aria-current={chat.id === id ? "page" : undefined}
              >
                <span className="title" dir="auto">{chat.title}</span>
                {unsent.has(chat.id) && chat !== open && <small>Not sent yet</small>}
                {chat !== open && <Unread count={chat.answers - chat.read} />}
              </a>
            </li>
          ))}
        </ul>
        <footer>
          <span className="title" dir="auto">{nameOf(account.user)}</span>
          <button type="button" className="quiet" onClick={logOut}>
            Log out
          </button>
        </footer>
      </nav>
      <div className="backdrop" onClick={closeList} />
      <main inert={isListOpen}>
        <header>
          <button
            type="button"
            className="menu"
            ref={menu}
            aria-expanded={isListOpen}
            onClick={() => setListOpen(true)}
          >
            Chats <Unread count={unread} />
          </button>
          <h1 className="title" dir="auto">{title}</h1>
          {open && (
            <button type="button" className="quiet" onClick={remove}>
              Delete
            </button>
          )}
        </header>
        <Chat key={id} {...{ id, account, question, goTo, begin }} />
      </main>
    </div>
  );
}

function Unread({ count }: { count: number }) {
  return count > 0 && <span className="unread" aria-label={`${count} unread`}>{count}</span>;
}
