import type { WebhookRequest, WebhookResult } from "../../../io/egress/mod.ts";
import { type Clock, pause } from "../../../io/mod.ts";
import type { Webhooks } from "../../../node/subscriptions/delivery.ts";
import type { FeatureWorld } from "./feature.ts";

const WAY_MS = 2;
const TIMEOUT_MS = 30_000;

/** Carries webhooks from the nodes to the handlers of users. */
export class Receiver {
  readonly #world: Pick<FeatureWorld, "clock" | "fail">;
  readonly #handlers = new Map<string, (request: Request) => Promise<Response>>();

  constructor(world: Pick<FeatureWorld, "clock" | "fail">) {
    this.#world = world;
  }

  /** See {@linkcode FeatureWorld.receive}. */
  receive(handle: (request: Request) => Promise<Response>): string {
    const url = `https://receiver.test/${this.#handlers.size}`;
    this.#handlers.set(url, handle);
    return url;
  }

  /** Returns what a process sends webhooks with. On its clock, a dead process gets no response. */
  webhooks(clock: Clock): Webhooks {
    const send = (request: WebhookRequest) =>
      new Promise<WebhookResult>((resolve) => {
        const end = (result: WebhookResult) => void clock.setTimer(WAY_MS, () => resolve(result));
        request.signal?.addEventListener("abort", () => end({ failure: "aborted", detail: "" }));
        clock.setTimer(TIMEOUT_MS, () => end({ failure: "timeout", detail: "" }));
        this.#deliver(request).then(end, (error) => this.#world.fail(error));
      });
    return { client: { send }, check: () => Promise.resolve(undefined) };
  }

  async #deliver({ url, headers, body }: WebhookRequest): Promise<WebhookResult> {
    const request = new Request(url, { method: "POST", headers: headers(), body: body.slice() });
    await pause(this.#world.clock, WAY_MS);
    const response = await this.#handlers.get(url)?.(request);
    if (response?.type === "error") return { failure: "broken", detail: "the connection ended" };
    return { status: response?.status ?? 404, body: await response?.bytes() };
  }
}
