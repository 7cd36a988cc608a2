/**
 * The console: a page in the browser that shows the streams and the cluster. Begin here, where the
 * address (`route.ts`) selects a page. `build.ts` bundles everything for the server.
 *
 * `pages/` has the pages and their parts, `ui/` the controls that they share, and `style/` the CSS.
 * `api/` talks to the server. `messages/` loads the messages of a stream, `search/` looks through
 * them, `charts/` draws the load, and `text/` parses and formats values.
 *
 * @module
 */

import { render } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { pollHealth } from "./api/health.ts";
import { isForOperators } from "./api/server.ts";
import { BucketPage } from "./pages/bucket.tsx";
import { BucketsPage } from "./pages/buckets.tsx";
import { BusyPage } from "./pages/busy.tsx";
import { ClusterPage } from "./pages/cluster.tsx";
import { FoldsPage } from "./pages/folds.tsx";
import { GroupsPage } from "./pages/groups.tsx";
import { StoragePage } from "./pages/storage.tsx";
import { StreamPage } from "./pages/stream.tsx";
import { SubscriptionsPage } from "./pages/subscriptions.tsx";
import { hashOf, OPERATOR_PAGES, type Route, route } from "./route.ts";
import { visibleLine } from "./text/visible.ts";
import { keepFocus } from "./ui/focus.ts";
import { Logo } from "./ui/icon.tsx";
import { HealthyMark, Notices } from "./ui/notices.tsx";
import { useStore } from "./ui/store.ts";
import { Token } from "./ui/token.tsx";
import { FindPage } from "./pages/find.tsx";

function App() {
  const to = useStore(route);
  const isFirst = useRef(true);
  useEffect(() => {
    document.title = titleOf(to);
    if (!isFirst.current) keepFocus();
    isFirst.current = false;
  }, [to]);
  return (
    <>
      <header class="top">
        <a class="brand" href={hashOf({ page: "buckets" })}>
          <Logo />
          Ursula
        </a>
        <Navigation to={to} />
        <HealthyMark />
        <Token />
      </header>
      <Notices />
      <main>
        <Page to={to} />
      </main>
    </>
  );
}

function Page({ to }: { to: Route }) {
  switch (to.page) {
    case "bucket":
      return <BucketPage key={to.bucket} bucket={to.bucket} find={to.find} />;
    case "stream": {
      const { bucket, stream, from, find, beside, isText = false } = to;
      const shown = { name: { bucket, stream }, from, find, beside, isText };
      return <StreamPage key={`${bucket}/${stream}`} {...shown} />;
    }
    case "find":
      return <FindPage key={to.bucket} {...to} />;
    case "buckets":
      return <BucketsPage />;
    case "busy":
      return <BusyPage key="streams" of="streams" />;
    case "senders":
      return <BusyPage key="callers" of="callers" />;
    case "cluster":
      return <ClusterPage />;
    case "groups":
      return <GroupsPage />;
    case "storage":
      return <StoragePage />;
    case "subscriptions":
      return <SubscriptionsPage />;
    case "folds":
      return <FoldsPage />;
  }
}

const TITLES = {
  busy: "Busy",
  senders: "Callers",
  cluster: "Cluster",
  groups: "Groups",
  storage: "Storage",
  subscriptions: "Subscriptions",
  folds: "Folds",
} as const;

/** Links to the other pages, if this address has them. */
function Navigation({ to }: { to: Route }) {
  useEffect(() => {
    // On a phone, the current link can be outside of the screen.
    const current = document.querySelector("nav [aria-current]");
    current?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [to.page]);
  if (!isForOperators) return null;
  const isOfStreams = !OPERATOR_PAGES.some((page) => page === to.page);
  return (
    <nav>
      <a href={hashOf({ page: "buckets" })} aria-current={isOfStreams ? "page" : undefined}>
        Streams
      </a>
      {OPERATOR_PAGES.map((page) => (
        <a key={page} href={hashOf({ page })} aria-current={to.page === page ? "page" : undefined}>
          {TITLES[page]}
        </a>
      ))}
    </nav>
  );
}

function titleOf(to: Route): string {
  if (to.page === "bucket" || to.page === "find") return `${to.bucket} · Ursula`;
  if (to.page === "stream") return `${visibleLine(to.stream)} · Ursula`;
  return to.page === "buckets" ? "Ursula" : `${TITLES[to.page]} · Ursula`;
}

pollHealth();
// Until now, the page shows that it is loading.
document.body.replaceChildren();
render(<App />, document.body);
