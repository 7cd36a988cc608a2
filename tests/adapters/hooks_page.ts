/**
 * The scenarios of `hooks_test.ts`, which run in a page.
 *
 * @module
 */

/// <reference lib="dom" />

import { type Stream, Ursula } from "@ursula/client";
// @ts-types="@types/react"
import { createElement, StrictMode, useEffect, useState } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { useDurableChat } from "../../adapters/ai_react.ts";
import { type StreamView, useStream } from "../../adapters/react.ts";
import { eventually } from "../eventually.ts";
import { Network, TEMPORARY_FAULTS, withGaps } from "./faults.ts";

interface Given {
  readonly url: string;
  /** Another server, which has no streams. */
  readonly otherUrl: string;
  /** A stream with the messages a, b and c, and its name. */
  readonly stream: Stream;
  readonly name: string;
  readonly network: Network;
}

const unmounts: (() => void)[] = [];
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const jwt = (sub: string): string => `e30.${btoa(JSON.stringify({ sub, jti: Math.random() }))}.x`;
const shows = (text: string) => ({ messages, status }: StreamView<unknown>): boolean =>
  messages.join("") === text && status === "live";

function check(condition: boolean, what: string): void {
  if (!condition) throw new Error(`expected: ${what}`);
}

/** Renders a hook in StrictMode. `views` has all its results since the last `render()`. */
function mount<V>(first: () => V) {
  const root = createRoot(document.createElement("div"));
  const views: V[] = [];
  function Probe({ useView }: { useView: () => V }): null {
    views.push(useView());
    return null;
  }
  function render(useView: () => V): void {
    views.length = 0;
    flushSync(() =>
      root.render(createElement(StrictMode, null, createElement(Probe, { useView })))
    );
  }
  async function until(condition: (view: V) => unknown): Promise<V> {
    const last = () => views.at(-1) as V;
    const what = () => `${JSON.stringify(last())} meets ${condition}`;
    return (await eventually(() => condition(last()) ? { view: last() } : undefined, what)).view;
  }
  unmounts.push(() => root.unmount());
  render(first);
  return { views, render, until };
}

const SCENARIOS: Record<string, (given: Given) => Promise<void>> = {
  async "useStream() recovers from a failure of its first request"({ url, name, network }) {
    for (const [fault, code] of TEMPORARY_FAULTS) {
      network.fault = fault;
      const stream = network.client(url).stream(name);
      const [all, last] = [
        mount(() => useStream(stream)),
        mount(() => useStream(stream, { last: 2 })),
      ];
      for (const { until } of [all, last]) {
        await until(({ status, waiting }) => status === "loading" && waiting?.code === code);
      }
      network.fault = undefined;
      await all.until((view) => shows("abc")(view) && !view.waiting);
      await last.until((view) => shows("bc")(view) && !view.waiting);
      for (const unmount of unmounts.splice(0)) unmount();
    }
  },

  async "useStream() resumes where it was interrupted"({ url, name, network, stream }) {
    const ursula = network.client(url);
    const hook = mount(() => useStream(ursula.stream(name), { last: 1 }));
    await hook.until(shows("c"));
    network.cut("expired");
    await hook.until(({ waiting }) => waiting?.code === "unauthorized");
    await stream.appendBatch(["d", "e"]);
    network.fault = undefined;
    await hook.until((view) => shows("cde")(view) && !view.waiting);
  },

  async "useStream() stops after a fixed token is refused, until it is renewed"(given) {
    const { url, name, network } = given;
    let ursula = network.client(url, { token: jwt("kim") });
    const useView = () => useStream(ursula.stream(name));
    network.fault = "expired";
    const hook = mount(useView);
    await hook.until(({ status }) => status === "failed");
    Object.assign(network, { fault: undefined, requests: 0 });
    await sleep(1_000);
    check(network.requests === 0, "no more requests");
    ursula = network.client(url, { token: jwt("kim") });
    hook.render(useView);
    await hook.until((view) => shows("abc")(view) && !view.error);
  },

  async "useStream() never shows the data of the previous client"(given) {
    const { url, otherUrl, name, stream } = given;
    const initial = await stream.last(9);
    const refusing = Object.assign(new Network(), { fault: "forbidden" });
    const pairs: [Ursula, Ursula][] = [
      [new Ursula(url), new Ursula(otherUrl)],
      [new Ursula(url, { token: "kim" }), refusing.client(url, { token: "ada" })],
      [new Ursula(url, { token: () => "kim" }), refusing.client(url, { token: () => "ada" })],
    ];
    for (const [first, second] of pairs) {
      const hook = mount(() => useStream(first.stream(name), { initial }));
      await hook.until(() => hook.views.length > 2);
      for (let round = 0; round < 2; round++) {
        hook.render(() => useStream(second.stream(name), { initial }));
        await hook.until(({ status }) => status === "failed");
        check(hook.views.every(({ messages }) => messages.length === 0), "no old messages");
        hook.render(() => useStream(first.stream(name), { initial }));
        await hook.until(shows("abc"));
      }
    }
  },

  async "the hooks settle with a client from each render"({ url, name, network, stream }) {
    const tokens = [() => jwt("kim"), () => Promise.resolve(jwt("kim")), () => `${Math.random()}`];
    let text = "abc";
    for (const token of tokens) {
      const hook = mount(() => {
        const ursula = network.client(url, { token: () => token() });
        useDurableChat({ ursula, stream: name });
        return useStream(ursula.stream(name));
      });
      await hook.until(shows(text));
      hook.views.length = 1;
      await stream.append("d");
      await hook.until(shows(text += "d"));
      await sleep(1_200);
      check(hook.views.slice(1).every(({ status }) => status === "live"), "no reload");
      check(hook.views.length < 20, "few renders");
      unmounts.pop()?.();
    }
  },

  async "useStream() settles with a client from each render of a parent"({ url, name, network }) {
    let renders = 0;
    function Child({ ursula, report }: { ursula: Ursula; report(view: unknown): void }): null {
      const { messages } = useStream(ursula.stream(name));
      useEffect(() => void (messages.length > 0 && report(messages)), [messages]);
      return null;
    }
    function Parent() {
      renders++;
      return createElement(Child, { ursula: network.client(url), report: useState<unknown>()[1] });
    }
    const root = createRoot(document.createElement("div"));
    unmounts.push(() => root.unmount());
    root.render(createElement(Parent));
    await sleep(1_500);
    check(renders < 5, `few renders, not ${renders}`);
  },

  async "useStream() notices another user of a client from each render"({ url, name, network }) {
    const viewOf = (user: string) => () =>
      useStream(network.client(url, { token: () => Promise.resolve(jwt(user)) }).stream(name));
    const hook = mount(viewOf("kim"));
    await hook.until(shows("abc"));
    hook.render(viewOf("ada"));
    network.fault = "forbidden";
    await hook.until(({ messages, status }) => messages.length === 0 && status === "failed");
  },

  async "useStream() follows json, last and initial"({ url, name, stream, network }) {
    const initial = await stream.last(1);
    const hook = mount(() => useStream(stream, { last: 1, initial: { ...initial } }));
    hook.render(() => useStream(stream, { last: 2, initial }));
    await hook.until(shows("bc"));
    hook.render(() => useStream(new Ursula(url).stream(name, { json: "text" }), { last: 2 }));
    await hook.until(shows('"b""c"'));
    network.fault = "outage";
    const offline = network.client(url).stream(name), all = await stream.last(3);
    hook.render(() => useStream(offline, { initial: all }));
    check(hook.views.every(shows("abc")), "the new initial page at once");

    const late = mount(() => useStream(offline));
    late.render(() => useStream(offline, { initial }));
    await late.until(shows("c"));
    await stream.append("d");
    network.fault = undefined;
    await late.until(shows("cd"));
  },

  async "a late loadEarlier() stays in its stream"({ url, name, network }) {
    const ursula = network.client(url), other = ursula.stream(`${name}-other`);
    await other.create();
    await other.appendBatch(["x", "y", "z"]);
    const hook = mount(() => useStream(ursula.stream(name), { last: 1 }));
    const { loadEarlier } = await hook.until(shows("c"));
    network.gate = sleep(200);
    const late = loadEarlier(1);
    hook.render(() => useStream(other, { last: 1 }));
    const view = await hook.until(shows("z"));
    await Promise.all([late, loadEarlier(1), view.loadEarlier(1), view.loadEarlier(1)]);
    await hook.until(shows("yz"));
  },

  async "useStream() shows no messages from before a gap"({ url, name, stream }) {
    const ursula = withGaps(new Ursula(url), (message) => message === "d");
    const hook = mount(() => useStream(ursula.stream(name), { last: 2 }));
    await hook.until(shows("bc"));
    await stream.appendBatch(["d", "e"]);
    await hook.until((view) => shows("e")(view) && view.skipped && !view.hasEarlier);
  },

  async "loadEarlier() ends where messages have been deleted"({ stream }) {
    const hook = mount(() => useStream(stream, { last: 1 }));
    const { loadEarlier } = await hook.until(shows("c"));
    await stream.publishSnapshot({}, (await stream.last(1)).offset);
    await loadEarlier();
    await hook.until(({ hasEarlier }) => !hasEarlier);
  },

  async "useDurableChat() follows its api and its user"({ url, name, stream, network }) {
    await stream.append({
      type: "change",
      id: "1",
      messages: [{ id: "m", role: "user", parts: [] }],
    });
    const posts: unknown[] = [];
    function fetch(api: unknown): Promise<Response> {
      posts.push(api);
      return Promise.resolve(new Response("Log in", { status: 401 }));
    }
    const kim = { ursula: new Ursula(url, { token: () => "kim" }), stream: name, fetch };
    const hook = mount(() => useDurableChat({ ...kim, api: "/old" }));
    const { sendMessage } = await hook.until(({ messages }) => messages.length === 1);
    hook.render(() => useDurableChat({ ...kim, api: "/new" }));
    await sendMessage({ text: "Kim's question" });
    network.fault = "forbidden";
    const ursula = network.client(url, { token: () => "ada" });
    hook.render(() => useDurableChat({ ...kim, ursula }));
    await hook.until(({ error }) => error?.message === "forbidden");
    check(hook.views.every(({ messages }) => messages.length === 0), "no messages of Kim");
    check(posts.join() === "/new", "one request, to the new api");
  },
};

async function runScenario(title: string, url: string, otherUrl: string): Promise<void> {
  const name = `hooks/${crypto.randomUUID()}`, stream = new Ursula(url).stream(name);
  await stream.create();
  await stream.appendBatch(["a", "b", "c"]);
  try {
    await SCENARIOS[title]?.({ url, otherUrl, name, stream, network: new Network() });
  } finally {
    for (const unmount of unmounts.splice(0)) unmount();
  }
}

Object.assign(globalThis, { titles: Object.keys(SCENARIOS), runScenario });
