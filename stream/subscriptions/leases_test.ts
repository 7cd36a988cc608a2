import assert from "node:assert/strict";
import type { CommandOf } from "../commands.ts";
import { newSlab } from "../hot/log.ts";
import type { SubscriptionView } from "../outcomes.ts";
import { GroupState } from "../state.ts";

const ID = "/sub";
const LEASE_MS = 1_000;

/** A home group with one subscription. */
class Home {
  readonly delivery: "webhook" | "pull-wake";
  readonly state = new GroupState({ group: 0, formation: "f0000000" });

  /** Generation of the new subscription. */
  readonly generation: number;

  constructor(delivery: "webhook" | "pull-wake") {
    this.delivery = delivery;
    this.generation = this.create();
  }

  /** Creates the subscription again and returns its generation. */
  create(): number {
    return this.confirm("http://h").generation;
  }

  /** Creates the subscription, or confirms it. */
  confirm(origin: string): SubscriptionView {
    const described = { digest: "d", leaseMs: LEASE_MS, origin, links: [] };
    const { delivery } = this;
    return held(this.#apply({ type: "subscribe", id: ID, delivery, ...described }));
  }

  delete(): void {
    this.settle(held(this.change({ type: "unsubscribe" })).revision);
  }

  /** Returns the subscription after a change, or the error. */
  lease(
    action: CommandOf<"lease">["action"],
    { generation, wakeId }: { readonly generation: number; readonly wakeId: string },
    stampMs = this.state.stampMs,
  ): SubscriptionView | string {
    return this.#apply({ type: "lease", id: ID, action, generation, wakeId }, stampMs);
  }

  /** Changes the subscription at a revision. */
  change(
    command:
      | Omit<CommandOf<"relink">, "type" | "id"> & { readonly type: "relink" }
      | Omit<CommandOf<"unsubscribe">, "type" | "id"> & { readonly type: "unsubscribe" },
  ): SubscriptionView | string {
    return this.#apply({ ...command, id: ID });
  }

  /** All groups have the current revision. */
  settle(revision: number): void {
    this.#apply({ type: "settle_subscription", id: ID, revision });
  }

  #apply(command: Parameters<GroupState["apply"]>[0], stampMs = 0): SubscriptionView | string {
    const result = this.state.apply(command, this.state.index + 1, stampMs);
    if ("refused" in result) return result.refused;
    return result.ok === "subscribed" ? result.subscription : result.ok;
  }
}

function held(view: SubscriptionView | string): SubscriptionView {
  if (typeof view === "string") assert.fail(view);
  return view;
}

Deno.test("a wake is replaced by another generation if its sender has disappeared", () => {
  const home = new Home("webhook");
  const first = held(home.lease("wake", { ...home, wakeId: "a" }));
  const second = held(home.lease("wake", { ...first, wakeId: "b" }));
  assert.deepEqual([second.generation, second.phase], [first.generation + 1, "waking"]);
  assert.equal(home.lease("extend", first), "subscription_fenced");
  assert.equal(home.lease("finish", first), "subscription_fenced");
  assert.equal(home.lease("wake", { ...first, wakeId: "c" }), "subscription_fenced");
});

Deno.test("a received webhook isn't replaced before its lease ends", () => {
  for (const action of ["reach", "extend"] as const) {
    const home = new Home("webhook");
    const wake = held(home.lease("wake", { ...home, wakeId: "a" }));
    assert.equal(held(home.lease(action, wake)).phase, "held", action);
    const next = { ...wake, wakeId: "b" };
    assert.equal(home.lease("wake", next), "subscription_fenced", action);
    assert.equal(held(home.lease("wake", next, LEASE_MS)).generation, next.generation + 1, action);
  }
});

Deno.test("a received wake event can be claimed", () => {
  const home = new Home("pull-wake");
  const wake = held(home.lease("wake", { ...home, wakeId: "a" }));
  assert.equal(held(home.lease("reach", wake)).phase, "waking");
  const claimed = held(home.lease("claim", { ...home, wakeId: "b" }));
  assert.deepEqual([claimed.generation, claimed.phase], [wake.generation, "held"]);
});

Deno.test("from command version 5 on, callbacks go to the address of the last confirmation", () => {
  const home = new Home("webhook");
  for (const [version, origin] of [[4, "http://h"], [5, "https://new"]] as const) {
    home.state.apply({ type: "use_version", version }, home.state.index + 1, 0);
    const { settings, generation } = home.confirm("https://new");
    assert.equal(settings.origin, origin);
    assert.equal(generation, home.generation);
  }
});

Deno.test("from command version 5 on, a subscription has its creator, also in exports", async () => {
  for (const version of [4, 5]) {
    const state = new GroupState({ group: 0, formation: "f0000000" });
    state.apply({ type: "use_version", version }, 1, 0);
    const described = { digest: "d", leaseMs: LEASE_MS, origin: "http://h", links: [] };
    const command = { type: "subscribe", id: ID, delivery: "webhook", ...described } as const;
    state.apply({ ...command, creator: "ops 87cbebfe" }, 2, 0);
    const options = { group: 0, formation: "f0000000", allocate: newSlab };
    for (const one of [state, await GroupState.import(state.export(), options)]) {
      const { settings } = one.subscriptions.record(ID) ?? {};
      assert.equal(settings?.creator, version === 5 ? "ops 87cbebfe" : undefined);
      assert.equal(settings?.digest, "d");
    }
  }
});

Deno.test("a subscription that is created again has later generations", () => {
  const home = new Home("pull-wake");
  let { generation } = home;
  for (let round = 0; round < 5; round++) {
    ({ generation } = held(home.lease("claim", { generation, wakeId: `${round}` })));
    home.lease("finish", { generation, wakeId: `${round}` });
  }
  home.delete();
  assert.ok(home.create() >= generation);
});

Deno.test("a repeated finish is accepted even after the next wake", () => {
  const home = new Home("pull-wake");
  const claimed = held(home.lease("claim", { ...home, wakeId: "a" }));
  held(home.lease("finish", claimed));
  const next = held(home.lease("wake", { ...claimed, wakeId: "b" }));
  held(home.lease("finish", claimed));
  assert.equal(held(home.lease("extend", next)).wakeId, "b");
});

Deno.test("delayed copies of a change don't affect a later subscription", () => {
  const home = new Home("pull-wake");
  const { revision } = held(home.lease("claim", { generation: 0, wakeId: "a" }));
  home.settle(revision);
  const link = { type: "relink", revision, links: [{ key: "b/x", linked: true }] } as const;
  home.settle(held(home.change(link)).revision);
  assert.equal(home.change(link), "subscription_busy");
  home.delete();
  home.create();
  assert.equal(home.change({ type: "unsubscribe", revision }), "subscription_busy");
});
