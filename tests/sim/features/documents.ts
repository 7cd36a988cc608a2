/**
 * People edit a rich text with the provider of `@ursula/adapters/yjs`. They go offline, disconnect and
 * reload. In the end, they and a newcomer must see the same, with every letter that nobody has deleted.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import * as Y from "yjs";
import { UrsulaProvider } from "../../../adapters/yjs.ts";
import { Ursula } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import { editAtRandom, looksOf } from "../../fixtures/rich_text.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import { Violation } from "../violation.ts";
import { Caller } from "./caller.ts";
import type { FeatureUsers, FeatureWorld } from "./feature.ts";

const BUCKET = "documents";
const NAME = `${BUCKET}/team/minutes`;
/** A stream of the same bucket that is no document, and so must never be trimmed. */
const PICTURE = { name: `${BUCKET}/picture`, bytes: new Uint8Array(400).fill(0xff) };
const THINK_MS_MAX = 300;
/** After this number of steps, people slow down, so that a long run costs little more. */
const BRISK_STEPS = 100;
const SLOW_THINK_MS_MAX = 60_000;
/** Without faults, everything must have arrived after this time. */
const SETTLE_MS_MAX = 120_000;
/** Each letter is only typed once. */
const FIRST_LETTER = 0x4e00;

interface Page {
  readonly doc: Y.Doc;
  readonly provider: UrsulaProvider;
  readonly network: { isAway: boolean };
}

/** The editors of one document. */
export class Editors implements FeatureUsers {
  readonly #world: FeatureWorld;
  readonly #random: SimRandom;
  readonly #trims: boolean;
  readonly #pages: Page[] = [];
  /** The letters that were typed and not deleted. */
  readonly #letters = new Set<string>();
  /** Earlier versions, and what they looked like. */
  readonly #versions: [Y.Snapshot, unknown][] = [];
  #typed = 0;
  #opened = 0;

  constructor(world: FeatureWorld, random: SimRandom) {
    this.#world = world;
    this.#random = random;
    this.#trims = random.chance(0.4);
  }

  async run(): Promise<void> {
    const world = this.#world, random = this.#random, pages = this.#pages;
    // Otherwise, the first provider creates the bucket and the fold, whose state is never stored.
    if (this.#trims || random.chance(0.7)) {
      const bucket = new Caller(world, "owner").ursula.bucket(BUCKET);
      await bucket.create();
      await bucket.fold.set("yjs", { trim: this.#trims, snapshotEvery: 300 });
      if (this.#trims) {
        const request = { method: "PUT", body: PICTURE.bytes };
        await new Caller(world, "owner").connect().send(`/${PICTURE.name}`, request);
      }
    }
    for (let count = 2 + random.below(2); count > 0; count--) pages.push(this.#open());
    for (let step = 0; !world.draining; step++) {
      this.#act(oneOf(random, pages));
      const msMax = THINK_MS_MAX * (1 + Math.max(0, step - BRISK_STEPS));
      await pause(world.clock, random.next() * Math.min(msMax, SLOW_THINK_MS_MAX));
    }
  }

  async audit(): Promise<void> {
    const pages = this.#pages;
    for (const { provider, network } of pages) {
      network.isAway = false;
      provider.connect();
    }
    await this.#agree(pages, "the editors");
    const newcomer = this.#open();
    await this.#agree([newcomer, ...pages], "a newcomer and the editors");
    for (const { provider } of [newcomer, ...pages]) provider.disconnect();
    const letters = looksOf(newcomer.doc).flat().map(([letter]) => letter).sort().join("");
    const expected = [...this.#letters].sort().join("");
    if (letters !== expected) throw violation(`it has the letters ${letters}, not ${expected}`);
    if (this.#trims) {
      const { body } = await new Caller(this.#world, "owner").connect().send(`/${PICTURE.name}`);
      if (body.length !== PICTURE.bytes.length) throw violation("its picture was trimmed");
    }
    for (const [version, looks] of this.#trims ? [] : this.#versions) {
      if (isDeepStrictEqual(looksOf(Y.createDocFromSnapshot(newcomer.doc, version)), looks)) {
        continue;
      }
      throw violation("an earlier version has changed");
    }
  }

  #act(page: Page): void {
    const random = this.#random, { doc, provider, network } = page;
    const action = oneOf(random, [
      "network",
      "connection",
      "reload",
      "version",
      ...Array(10).fill("edit"),
    ]);
    this.#world.trace.line(`editor ${doc.clientID}: ${action}`);
    if (action === "network") network.isAway = !network.isAway && random.chance(0.5);
    else if (action === "connection") {
      if (random.chance(0.6)) provider.disconnect();
      if (random.chance(0.7)) provider.connect();
    } else if (action === "reload") {
      // Edits that aren't saved only survive in the browser's storage.
      const kept = provider.saved && random.chance(0.8) ? undefined : Y.encodeStateAsUpdate(doc);
      doc.destroy();
      this.#pages[this.#pages.indexOf(page)] = this.#open(kept);
    } else if (action === "version") this.#versions.push([Y.snapshot(doc), looksOf(doc)]);
    else this.#edit(doc);
  }

  #edit(doc: Y.Doc): void {
    const below = (limit: number) => this.#random.below(limit);
    const codes = Array.from({ length: 1 + below(4) }, () => FIRST_LETTER + this.#typed++);
    const { typed, deleted } = editAtRandom(doc, below, String.fromCharCode(...codes));
    for (const letter of typed) this.#letters.add(letter);
    for (const letter of deleted) this.#letters.delete(letter);
  }

  /** @param kept what the browser has stored of the document */
  #open(kept?: Uint8Array): Page {
    const doc = Object.assign(new Y.Doc({ gc: this.#trims }), { clientID: ++this.#opened });
    if (kept !== undefined) Y.applyUpdate(doc, kept);
    const { nodes: { urls }, options } = new Caller(this.#world, "owner").connect();
    const network = { isAway: false };
    const ursula = new Ursula(urls, {
      token: options.token,
      fetch: async (url, init) => {
        if (network.isAway) throw new TypeError("the network is away");
        return await (options.fetch ?? fetch)(url, init);
      },
    });
    const provider = new UrsulaProvider(ursula, NAME, doc);
    provider.on(
      "error",
      ({ message }) => this.#world.trace.line(`editor ${doc.clientID}: ${message}`),
    );
    return { doc, provider, network };
  }

  /** Waits until all pages have saved their edits, and show the same. */
  async #agree(pages: readonly Page[], who: string): Promise<void> {
    const { clock } = this.#world;
    for (const untilMs = clock.monotonicMs() + SETTLE_MS_MAX;; await pause(clock, 500)) {
      const areSaved = pages.every(({ provider }) => provider.synced && provider.saved);
      const [first, ...others] = pages.map(({ doc }) => looksOf(doc));
      if (areSaved && others.every((looks) => isDeepStrictEqual(looks, first))) return;
      if (clock.monotonicMs() < untilMs) continue;
      throw violation(`${who} ${areSaved ? "see different texts" : "don't get their edits saved"}`);
    }
  }
}

function violation(problem: string): Violation {
  return new Violation("features", `${NAME}: ${problem}`);
}
