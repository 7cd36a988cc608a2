/**
 * The stages of `deno task test`, `deno task test:integration` and `deno task test:long`.
 *
 * @module
 */

import type { Program } from "../docs/programs.ts";
import { SLOW_FILES } from "./slow_files.ts";

/** How a stage reports its result. */
export type Tally =
  /** Its exit code, as one test. */
  | "exit"
  /** The last line of `deno test`, `ok | 3 passed | 0 failed (5ms)`. */
  | "deno test"
  /** A separate line, `3 passed, 0 failed`. */
  | "line";

/** A process of Deno. */
export interface Stage {
  /** A single word for the command line. */
  readonly name: string;
  /** Arguments for `deno`. */
  readonly args: readonly string[];
  /** How it reports its result. */
  readonly tally: Tally;
  /** Directories of its test files. They are the last arguments. */
  readonly folders?: readonly string[];
  /** Number of test files at the same time. @default 1 */
  readonly jobs?: number;
  /**
   * Number of modules that import all test files. A separate module for each file would load the
   * server again each time, which takes longer than most unit tests.
   */
  readonly modules?: number;
  /** Whether it only has the `SLOW_FILES` of its folders, or only the others. Needs `modules`. */
  readonly isSlow?: boolean | undefined;
  /** Test files that share one further module, because they would disturb the others. */
  readonly apart?: RegExp;
  /** How many threads it keeps busy. Infinity if it measures time. Default: `jobs`. */
  readonly threads?: number;
  /** Without this program, the stage says so and is skipped. */
  readonly needs?: Program;
  /** Time limit. A stage that takes longer is ended and has failed. */
  readonly minutesMax: number;
}

/** Directories of the source, whose tests start no server. `.` would only search below the configuration. */
const SOURCE = [
  ...["bench", "client", "console", "ctl", "folds", "group", "http", "io", "node", "peer"],
  ...["protocol", "raft", "server", "shard", "storage", "stream"],
];
const UNITS = [
  ...SOURCE,
  ...["tests/conformance", "tests/runner", "tests/conventions", "tests/soak", "tests/writers"],
  "tests/network/history",
];
/** Tests that count steps or measure the heap, at large sizes. */
const SCALING = ["tests/scaling"];
/** Simulated clusters, and bugs that the simulations must find. */
const SIMULATED = ["tests/raft", "tests/sim"];
/** Servers that are killed, and `ursulactl`. */
const SERVERS = ["tests/crash", "tests/ctl"];
/** These keep a server running until all tests of their module have ended. */
const SERVERS_APART = /\/(later|rm|streams)_test\.ts$/;
/** Each file needs a module of its own, for the libraries that it loads. */
const APPS = [
  "tests/chat",
  "tests/starter",
  "tests/adapters",
  "tests/browser_faults",
  "tests/editor",
  "tests/logins",
];
/** The manual, its examples, and the console. They share a browser. */
const MANUAL = ["tests/docs", "tests/deploy", "tests/examples", "tests/console"];
const CLIENT = ["tests/client"];
/** These have nodes in the test process, whose timers would fail the leak checks of the others. */
const CLIENT_APART = /\/(browser|fetch|follow|shared|signals|tabs|times)_test\.ts$/;
/** The scenarios that all clients have to pass. */
const CONTRACT = ["tests/contract"];
/** Tests of single nodes, most of which run in the test process. */
const HTTP = ["tests/http"];
/** Most of these run in the simulator, and in the long run also with processes. */
const CLUSTERS = ["tests/cluster"];
/** Nodes with many threads. */
const SHARDS = ["tests/shards"];
/** Clusters in Linux network namespaces, whose packets are dropped. */
const NETWORK = ["tests/network/scenarios"];
/** Installations, and the commands that run a checkout. */
const INSTALL = ["tests/install", "tests/local"];
/** The single executables for Node. */
const BINARY = ["tests/binary"];
/** Servers that run on Node. */
const NODE = ["tests/nodejs"];
/** The package in `python/`. */
const PYTHON = ["tests/python"];
/** The crate in `rust/`. */
const RUST = ["tests/rust"];
/** Tests that take long, or measure gaps in a cluster's writes. */
const LONG = ["tests/long", "tests/disasters"];
/** Tests that also run on macOS and Windows. */
const PORTABLE = [...UNITS, ...HTTP, ...SCALING, ...SIMULATED];

/** The stages of `npm test`. They need only Node and npm. */
const QUICK = ["unit", "http", "conformance", "seeds"];

/** The threads of three nodes with 2, 5 and 8 shards. */
const MANY_SHARDS = 15;

/** Ten minutes of load, and time for starting and for comparing all data. */
const SOAK = { threads: Infinity, minutesMax: 30 };

/** The simulator with fixed seeds, so that the result only depends on the code. */
const SIM = ["tests/sim/run.ts", "--from"];
/** Simulates clusters whose groups are on some of the nodes. */
const PLACED = ["--nodes", "6", "--replicas", "3"];

/** Contains the packages for tests, which a server doesn't need. */
const TESTS_CONFIG = "tests/deno.json";

/** Another stage checks types. */
const TEST = [
  ...["test", "--config", TESTS_CONFIG, "-A", "--no-check", "--parallel"],
  ...["--preload", "./tests/runner/locate_tests.ts"],
];
const INVARIANTS = ["--preload", "./tests/invariants.ts"];
/** All leak checks of the runner. */
const LEAK_CHECKS = [
  ...["--sanitize-ops", "--sanitize-resources"],
  ...["--preload", "./tests/runner/keep_responses.ts"],
];

/**
 * Returns the stages in the order of their start. Several run at a time, so those that mostly wait
 * come early, beside those that need a lot of CPU.
 */
export function stages(isLong: boolean): Stage[] {
  const seeds = isLong ? ["--seeds", "300", "--jobs", "2"] : ["--seeds", "7"];
  const placed = isLong ? ["--seeds", "100", "--jobs", "2"] : ["--seeds", "2"];
  const conformance = isLong ? [] : ["--quick"];
  const withShards = program("conformance-shards", "tests/conformance/run.ts", "--only", "2,5,8");
  const slow = isLong && { minutesMax: 120 };
  // In the long run, each file starts servers, and they would need too much memory together.
  const shared = (stage: Stage) => isLong ? stage : { ...stage, modules: stage.jobs };
  const bySpeed = (stage: Stage): Stage[] =>
    isLong
      ? [stage]
      : [{ ...stage, isSlow: false }, { ...stage, name: `${stage.name}-slow`, isSlow: true }];
  return [
    { ...shared(tests("servers", 2, SERVERS)), apart: SERVERS_APART },
    tests("apps", 2, APPS),
    { ...shared(tests("clusters", 1, CLUSTERS)), ...slow },
    // Without leak checks, because the nodes of one file keep running during the tests of others.
    ...bySpeed(shared({ ...tests("http", 2, HTTP), args: [...TEST, ...INVARIANTS] })),
    { ...tests("client", 2, CLIENT), ...!isLong && { modules: 1, apart: CLIENT_APART } },
    // It only uses one core, so the other one would be idle if this were the last stage to end.
    { ...tests("simulated", isLong ? 2 : 1, SIMULATED), modules: isLong ? 4 : 1, ...slow },
    // Each of its files has a server and up to ten clients, whose leases are short.
    { ...tests("contract", 2, CONTRACT), threads: 4 },
    { ...tests("network", 1, NETWORK), needs: "network namespace with iproute2 and nftables" },
    shared(tests("manual", 2, MANUAL)),
    tests("install", 1, INSTALL),
    tests("binary", 1, BINARY),
    tests("node", 2, NODE),
    { ...shared(tests("python", 2, PYTHON)), needs: "Python 3.15 with venv" },
    { ...shared(tests("rust", 1, RUST)), needs: "Rust 1.100" },
    { ...program("conformance", "tests/conformance/run.ts", ...conformance), threads: 2 },
    ...bySpeed({ ...tests("unit", 2, UNITS), modules: 2 }),
    check("types", "check", "--quiet", "--config", TESTS_CONFIG, "."),
    // Without invariants, whose steps would count.
    { ...tests("scaling", 2, SCALING), args: [...TEST, ...LEAK_CHECKS] },
    program("seeds", ...SIM, "1", "--seeds", "3"),
    ...[
      program("sim", ...SIM, "4", ...seeds),
      program("sim-replicas", ...SIM, "1", ...placed, ...PLACED),
      program("sim-impaired", ...SIM, "1", ...placed, "--impaired"),
      program("sim-floods", ...SIM, "1", ...placed, "--floods"),
    ].map((stage) => ({ ...stage, threads: isLong ? 2 : 1 })),
    check("docs", "doc", "--lint", "mod.ts", "client/mod.ts", "client/fetch.ts", "ctl/mod.ts"),
    // Another stage checks the types.
    check(
      "publish",
      "run",
      "-A",
      "deploy/npm/publish.js",
      "--dry-run",
      "--allow-dirty",
      "--no-check",
    ),
    check("format", "fmt", "--check"),
    check("lint", "lint"),
    // The long run has this set-up among all others.
    ...isLong ? [] : [{ ...withShards, threads: MANY_SHARDS }],
    { ...tests("shards", 1, SHARDS), threads: MANY_SHARDS },
    ...(isLong
      ? [
        { ...tests("long", 1, LONG), threads: Infinity, minutesMax: 120 },
        { ...check("soak", "run", "-A", "tests/soak/run.ts"), ...SOAK },
      ]
      : []),
  ];
}

/** Returns the stages of `npm test`, or those of `npm run test:integration`, which are all others. */
export function suiteOf(all: readonly Stage[], suite: "quick" | "integration"): Stage[] {
  return all.filter(({ name }) => QUICK.includes(name) === (suite === "quick"));
}

/**
 * Returns why an operating system skips a stage; undefined if it runs it. The integration tests use
 * Linux's signals, loopback addresses and programs throughout.
 */
export function unsupported({ folders = [] }: Stage, os: typeof Deno.build.os): string | undefined {
  const isPortable = folders.every((path) =>
    PORTABLE.some((one) => `${path}/`.startsWith(`${one}/`))
  );
  return os === "linux" || isPortable ? undefined : " (skipped: needs Linux)";
}

/** Returns a stage with the tests of a folder, such as `raft/`, or undefined if no stage has them. */
export function folderStage(all: readonly Stage[], folder: string): Stage | undefined {
  const path = folder.replace(/\/+$/, "");
  const whole = all.find(({ folders = [] }) =>
    folders.some((one) => `${path}/`.startsWith(`${one}/`))
  );
  return whole &&
    {
      ...whole,
      name: `${path}/`,
      folders: [path],
      modules: whole.modules && whole.jobs,
      isSlow: undefined,
    };
}

/** Whether a stage runs a test file. */
export function hasFile({ folders = [], isSlow }: Stage, path: string): boolean {
  return folders.some((folder) => path.startsWith(`${folder}/`)) &&
    (isSlow === undefined || isSlow === SLOW_FILES.includes(path));
}

function tests(name: string, jobs: number, folders: readonly string[]): Stage {
  const args = [...TEST, ...LEAK_CHECKS, ...INVARIANTS];
  return { name, args, folders, tally: "deno test", jobs, minutesMax: 45 };
}

function program(name: string, ...args: string[]): Stage {
  return { name, args: ["run", "-A", ...args], tally: "line", minutesMax: 60 };
}

function check(name: string, ...args: string[]): Stage {
  return { name, args, tally: "exit", minutesMax: 10 };
}
