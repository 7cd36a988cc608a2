/**
 * One response for all tabs of a page. Without HTTPS, browsers open only six connections to a
 * server for all of them together.
 *
 * The tab that holds a Web Lock leads: it reads for the loops of all tabs.
 *
 * ```text
 * a loop                                          the leading tab
 *   │ every second: stream and offset ─────────────► │ follows the stream from there
 *   │ ◄───────────────────── whether anybody sees it │
 *   │ ◄── the next response, on the loop's channel ──┘
 * ```
 *
 * Requests say where to continue. So another tab can take over at any time, and responses that
 * come twice do no harm.
 *
 * @module
 */

import type { Connection } from "../transport/connection.ts";
import { UrsulaError } from "../errors.ts";
import type { Sharing } from "./multiplexer.ts";
import type { CreateFollower, Follower } from "./pools.ts";

/** What a loop waits for. */
interface Wish {
  /** Of the loop. Also the name of the channel for its response. */
  readonly id: string;
  readonly name: string;
  readonly offset: string;
  readonly incarnation: string | undefined;
}

/** The next response for a loop, or none if it has to send a request itself. */
interface SharedResponse {
  /** Where it begins. */
  readonly from: string;
  readonly body?: ArrayBuffer | undefined;
  readonly headers?: [string, string][] | undefined;
}

/** Why the response of a loop doesn't begin, or null if it has begun. */
interface Wait {
  readonly wait: Pick<UrsulaError, "code" | "message" | "status"> | null;
}

/** What all tabs hear. */
interface News {
  readonly wishes?: readonly Wish[];
  /** The id of a loop that has ended. */
  readonly left?: string;
  /** Sent by a tab that leads: when it begins, and whenever others wish something. */
  readonly leader?: "new" | "visible" | "hidden";
}

/** A loop of any tab, for the one that leads. */
interface Served {
  readonly follower: Follower;
  readonly responses: BroadcastChannel;
  /** Where the response begins that it waits for. */
  from?: string | undefined;
  /** Where its last one ended. */
  end?: string | undefined;
  /** When it was last heard of. */
  seenMs: number;
}

/** What servers' runtimes don't have. */
interface Tab {
  readonly document?: { readonly hidden: boolean };
  readonly navigator: {
    readonly locks: {
      request(
        name: string,
        options: { steal: boolean } | { signal: AbortSignal },
        hold: () => Promise<void>,
      ): Promise<void>;
    };
  };
}

const tab = globalThis as unknown as Tab;
const TICK_MS = 1_000;
/** After so many seconds without a word from the leader, another tab takes over. */
const SILENT_TICKS_MAX = 2;
/** A loop is gone after this time. Hidden tabs can only do something once per minute. */
const GONE_MS = 150_000;

/** Whether the browser has stopped this tab. In Chromium, it still gets messages of other tabs then. */
let isFrozen = false;
for (const type of ["freeze", "resume"]) {
  globalThis.addEventListener?.(type, () => {
    isFrozen = type === "freeze";
  }, true);
}

/**
 * Creates loops that share a response with those of other tabs that have the same token.
 *
 * @param createOwn does the same for the loops of one tab
 */
export function acrossTabs(
  connection: Connection,
  createOwn: (connection: Connection, sharing?: Sharing) => CreateFollower,
): CreateFollower {
  const { urls, options: { token } } = connection;
  const alone = createOwn(connection);
  if (!tab.navigator.locks) return alone;
  const groups = new Map<string, Promise<CreateFollower>>();
  let latest: string | undefined;
  let isSteady = true;

  async function find(): Promise<CreateFollower> {
    const current = typeof token === "function" ? await token() : token ?? "";
    if (latest !== current) {
      latest = current;
      // Other tabs can't have a token that is new each time.
      isSteady = typeof token !== "function" || current === await token();
    }
    if (!isSteady) return alone;
    let group = groups.get(current);
    if (!group) {
      const secret = new TextEncoder().encode(`${urls} ${current}`);
      group = crypto.subtle.digest("SHA-256", secret).then((hash) => {
        const headers = current ? { authorization: `Bearer ${current}` } : {};
        return share(
          `ursula ${new Uint8Array(hash)}`,
          createOwn(connection, { headers, aloneMax: 0 }),
        );
      });
      groups.set(current, group);
    }
    return group;
  }

  return (name) => {
    let create: CreateFollower | undefined;
    let follower: Follower | undefined;
    let isOver = false;
    return {
      async next(...place) {
        let tried: CreateFollower | undefined;
        for (;;) {
          const found = await find().catch(() => alone);
          // The response also ends when its token does. Then there may be a new one.
          if (isOver || found === tried) return;
          tried = found;
          if (found !== create) {
            follower?.leave();
            create = found;
            follower = found(name);
          }
          const response = await follower?.next(...place);
          if (response) return response;
        }
      },
      leave() {
        isOver = true;
        follower?.leave();
      },
    };
  };
}

/** Shares a response with all tabs that have the same key. */
function share(key: string, create: CreateFollower): CreateFollower {
  let tabs: BroadcastChannel | undefined;
  /** Aborted when this tab has no more loops. */
  let end = new AbortController();
  /** What the loops of this tab wait for. */
  const wishes = new Map<string, Wish>();
  /** Pass responses to the loops of this tab. */
  const loops = new Map<string, (shared: SharedResponse | Wait) => void>();
  /** The loops of all tabs, if this one leads. */
  const served = new Map<string, Served>();
  /** The request for the lock that this tab has. */
  let lock: symbol | undefined;
  let silentTicks = 0;
  let isLeaderHidden = false;
  let timer: ReturnType<typeof setInterval> | undefined;

  const broadcast = (news: News) => tabs?.postMessage(news);
  const isHidden = () => tab.document?.hidden ?? false;

  function hear({ wishes: theirs, left, leader }: News): void {
    if (left) drop(left);
    if (theirs && lock && !isFrozen) {
      broadcast({ leader: isHidden() ? "hidden" : "visible" });
      theirs.forEach(serve);
    }
    if (!leader) return;
    silentTicks = 0;
    isLeaderHidden = leader === "hidden";
    if (leader === "new") ask([...wishes.values()]);
  }

  function ask(wanted: readonly Wish[]): void {
    if (lock) wanted.forEach(serve);
    else if (wanted.length) broadcast({ wishes: wanted });
  }

  function tick(): void {
    // Browsers stop tabs that nobody sees.
    const isBetter = isLeaderHidden && !isHidden();
    if (!lock && (isBetter || silentTicks++ >= SILENT_TICKS_MAX)) lead(true);
    ask([...wishes.values()]);
  }

  /** Takes over from another tab, or waits until there is none. */
  function lead(steal: boolean): void {
    const own = Symbol();
    const { signal } = end;
    let hadLock = false;
    const begin = () => {
      hadLock = true;
      lock = own;
      broadcast({ leader: "new" });
      ask([...wishes.values()]);
    };
    silentTicks = 0;
    isLeaderHidden = false;
    tab.navigator.locks.request(key, steal ? { steal } : { signal }, () => {
      return new Promise((resolve) => {
        if (signal.aborted) return resolve();
        signal.addEventListener("abort", () => resolve());
        begin();
      });
    }).catch(() => {
      if (signal.aborted) return;
      // Some pages can't have locks.
      if (!hadLock) return begin();
      if (lock === own) {
        lock = undefined;
        for (const id of served.keys()) drop(id);
        ask([...wishes.values()]);
      }
      if (!steal) lead(false);
    });
  }

  /** Follows a stream until there is a response for the loop. */
  async function serve({ id, name, offset, incarnation }: Wish): Promise<void> {
    const nowMs = Date.now();
    for (const [other, { seenMs }] of served) if (nowMs - seenMs > GONE_MS) drop(other);
    let loop = served.get(id);
    if (loop) loop.seenMs = nowMs;
    if (loop?.from === offset) return;
    // Its last response was lost, or came from another tab.
    if ((loop?.from ?? loop?.end ?? offset) !== offset) {
      drop(id);
      loop = undefined;
    }
    if (!loop) {
      loop = { follower: create(name), responses: new BroadcastChannel(id), seenMs: nowMs };
      served.set(id, loop);
    }
    loop.from = offset;
    const { responses } = loop;
    const pass = (shared: SharedResponse | Wait) => {
      const own = loops.get(id);
      if (own) own(shared);
      else if (served.get(id)?.responses === responses) responses.postMessage(shared);
    };
    const response = await loop.follower.next(offset, incarnation, (reason) => {
      pass({
        wait: reason ? { code: reason.code, message: reason.message, status: reason.status } : null,
      });
    });
    const body = await response?.arrayBuffer();
    if (served.get(id) !== loop) return;
    loop.from = undefined;
    loop.end = response?.headers.get("stream-next-offset") ?? undefined;
    pass({ from: offset, body, headers: response && [...response.headers] });
  }

  function start(): void {
    end = new AbortController();
    tabs = new BroadcastChannel(key);
    tabs.onmessage = ({ data }) => hear(data);
    timer = setInterval(tick, TICK_MS);
    lead(false);
  }

  /** Leaves the other tabs. Otherwise, each new client of a page would take memory for ever. */
  function stop(): void {
    clearInterval(timer);
    timer = lock = undefined;
    for (const id of served.keys()) drop(id);
    end.abort();
    tabs?.close();
    tabs = undefined;
  }

  function drop(id: string): void {
    const loop = served.get(id);
    served.delete(id);
    loop?.follower.leave();
    loop?.responses.close();
  }

  return (name) => {
    const id = crypto.randomUUID();
    const responses = new BroadcastChannel(id);
    return {
      next: (offset, incarnation, onWait) =>
        new Promise((resolve) => {
          const pass = (shared: SharedResponse | Wait) => {
            if ("wait" in shared) {
              const { wait } = shared;
              return onWait?.(wait ? new UrsulaError(wait.code, wait.message, wait) : undefined);
            }
            const { from, body, headers } = shared;
            // Two tabs may have answered.
            if (from !== wishes.get(id)?.offset) return;
            wishes.delete(id);
            resolve(body && new Response(body, { headers: headers ?? [] }));
          };
          loops.set(id, pass);
          responses.onmessage = ({ data }) => pass(data);
          const wish = { id, name, offset, incarnation };
          wishes.set(id, wish);
          if (timer === undefined) start();
          ask([wish]);
        }),
      leave() {
        wishes.delete(id);
        loops.delete(id);
        responses.close();
        drop(id);
        broadcast({ left: id });
        if (!loops.size && timer !== undefined) stop();
      },
    };
  };
}
