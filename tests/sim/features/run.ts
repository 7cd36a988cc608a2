import type { FoldExecutor } from "../../../folds/mod.ts";
import type { Clock } from "../../../io/mod.ts";
import type { LogLevel } from "../../../node/log.ts";
import type { GroupState } from "../../../stream/mod.ts";
import { Elections } from "../check/elections.ts";
import type { SimClock } from "../clock.ts";
import { foldsInThisThread } from "../fold_thread.ts";
import { simulateGlobals } from "../globals.ts";
import { CLIENT_PORT } from "../host.ts";
import { SimHttp } from "../http.ts";
import type { SimRandom } from "../random.ts";
import { type SimNode, WALL_OFFSET_MS } from "../sim_node.ts";
import type { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";
import { pause, type World } from "../world.ts";
import { Caller } from "./caller.ts";
import type { Feature, FeatureUsers, FeatureWorld } from "./feature.ts";
import { FEATURES } from "./mod.ts";
import { isCalm } from "./plan.ts";
import { Receiver } from "./receiver.ts";

/** Limits delete messages once a second, so users need some time before the faults, and in all. */
const WARM_MS = 3_000;
const USED_MS = 12_000;
/** How often a connection of a user breaks, in a run with faults. */
const LOST_CHANCE = 0.005;
const FOLD_MS_MAX = 30;
/** How often a node can't fold, for reasons that have nothing to do with the fold. */
const UNABLE_CHANCE = 0.02;
/** A clock that is off by more has jumped. */
const SKEW_MS_MAX = 1_000;
/** The errors that faults of disks and stores explain. */
const EXPECTED_ERRORS = /^the node cannot continue|is damaged/;
/** The warnings that the feature `full_memory` explains. */
const FULL_MEMORY =
  /^memory (full|is getting full)|^New streams and subscriptions are rejected|can't be given up: .* no memory left/;
/** The warning while the owner has deleted a dead-letter stream. */
const NO_LETTERS = /can't be given up: .* the stream does not exist/;
/** The warning when the feature `tokens` asks for more than a token may do. */
const REFUSED = /^refused a request/;

/** The features of a plan in a simulation, and the rules that hold for all of them. */
export class FeatureRun implements FeatureWorld {
  readonly clock: SimClock;
  readonly trace: Trace;
  readonly receiver: Receiver;
  hadWrongClock = false;
  mayLoseLetters = false;
  readonly #world: World;
  readonly #random: SimRandom;
  readonly #features: readonly Feature[];
  /** The files that every machine has, by their paths. */
  readonly #files: Map<string, string>;
  readonly #elections = new Elections();
  #users: readonly FeatureUsers[] = [];
  #globals: Disposable | undefined;
  #beganMs = 0;
  /** Whether the nodes have started, and no fault has happened or will. */
  #isCalm = false;

  constructor(world: World, random: SimRandom, names: readonly string[]) {
    this.clock = world.clock;
    this.trace = world.trace;
    this.receiver = new Receiver(world);
    this.#world = world;
    this.#random = random;
    this.#features = names.map((name) => {
      const feature = FEATURES[name];
      if (feature === undefined) throw new Error(`there is no feature ${name}`);
      return feature;
    });
    this.#files = new Map(this.#features.flatMap(({ files = {} }) => Object.entries(files)));
  }

  get urls(): string[] {
    return this.#world.nodes.map(({ hostname }) => `http://${hostname}:${CLIENT_PORT}`);
  }

  get isCalm(): boolean {
    return this.#isCalm;
  }

  get draining(): boolean {
    return this.#world.draining;
  }

  get states(): GroupState[] {
    return this.#world.serving.flatMap(({ members }) => members.map(({ state }) => state));
  }

  /** Returns the real executor of folds. In a run with faults, it is slow and sometimes fails. */
  foldExecutor(clock: Clock): FoldExecutor {
    const executor = foldsInThisThread(clock), fold = executor.fold.bind(executor);
    if (isCalm(this.#world.plan)) return executor;
    executor.fold = async (request) => {
      await new Promise<void>((end) => clock.setTimer(this.#random.next() * FOLD_MS_MAX, end));
      if (this.#random.chance(UNABLE_CHANCE)) throw new Error("simulated: can't fold now");
      return await fold(request);
    };
    return executor;
  }

  fail(error: unknown): void {
    this.#world.fail(error);
  }

  receive(handle: (request: Request) => Promise<Response>): string {
    return this.receiver.receive(handle);
  }

  /** Gives a machine the options and files that the features need. */
  equip(node: SimNode): void {
    for (const { options } of this.#features) node.options = { ...node.options, ...options };
    for (const [path, text] of this.#files) node.files.set(path, text);
  }

  replaceFile(path: string, text: string): boolean {
    if (!this.#files.has(path)) return false;
    this.#files.set(path, text);
    for (const { files } of this.#world.nodes) files.set(path, text);
    return true;
  }

  /** Lets the users work until the run is draining. Globals are simulated until {@linkcode end}. */
  async run(): Promise<void> {
    const { clock, trace } = this;
    const random = this.#random;
    const hostOf = (name: string) => this.#world.nodes.find(({ hostname }) => hostname === name);
    const http = new SimHttp({ clock, trace, hostOf, random: random.fork() });
    http.observers.add(({ method, url }) => ({ status, code }) => {
      if (status === 500) this.fail(new Violation("features", `${method} ${url} gets 500 ${code}`));
    });
    this.#isCalm = isCalm(this.#world.plan);
    if (!this.#isCalm) http.faults.lostRequest = http.faults.lostResponse = LOST_CHANCE;
    this.#globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
    this.#beganMs = clock.monotonicMs();
    this.#users = this.#features.map((feature) => feature.users(this, random.fork()));
    await Promise.all(this.#users.map((users) => users.run()));
  }

  /** Resolves when faults can begin. */
  warm(): Promise<void> {
    return pause(this.#world, WARM_MS);
  }

  /** Resolves when the run can begin to drain. */
  used(): Promise<void> {
    return pause(this.#world, this.#beganMs + USED_MS - this.clock.monotonicMs());
  }

  /** Call this for each line that a node logs. */
  onLine(node: SimNode, level: LogLevel, line: string): void {
    const isExplained = [FULL_MEMORY, NO_LETTERS, REFUSED].some((warning) => warning.test(line));
    const isWrong = this.#isCalm
      ? (level === "warn" && !isExplained) || level === "error"
      : level === "error" && !EXPECTED_ERRORS.test(line);
    if (isWrong) this.fail(new Violation("log", `node ${node.id} says: ${line}`));
  }

  /** Call this after every event. */
  check(): void {
    this.hadWrongClock ||= this.#world.nodes.some(({ machine }) =>
      Math.abs(machine.wallOffsetMs - WALL_OFFSET_MS) > SKEW_MS_MAX
    );
    if (this.#isCalm) { for (const { groups } of this.#world.nodes) this.#elections.check(groups); }
  }

  /** Checks what the users have left, after the faults have ended. */
  async audit(): Promise<void> {
    await Promise.all(this.#users.map((users) => users.audit()));
  }

  /** Checks the health of a run without faults. Call this before its nodes are stopped. */
  async endCalm(): Promise<void> {
    for (const url of this.#isCalm ? this.urls : []) {
      const response = await new Caller(this, "operator").connect([url]).send("/__ursula/health");
      const health = response.text();
      // Limits and the repairs of folds don't wait for workers.
      const has = (name: string) => this.#features.some((feature) => feature === FEATURES[name]);
      const mayLose = has("limits") || has("failing_folds") || this.mayLoseLetters;
      const hasLost = mayLose && health.includes("subscriptions have lost events");
      if (!hasLost && !health.includes("Everything works")) {
        throw new Violation("calm", `${url}: ${health}`);
      }
    }
    this.#isCalm = false;
  }

  end(): void {
    this.#globals?.[Symbol.dispose]();
  }
}
