import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  choice,
  corsOrigin,
  duration,
  hostNames,
  hostPort,
  hostPorts,
  integer,
  onOff,
  path,
  raftPeers,
  size,
  webUrl,
} from "./kinds.ts";
import { LIMIT_KINDS } from "./limit_options.ts";

const anyDuration = duration(0, Number.MAX_SAFE_INTEGER);
const anySize = size(0, Number.MAX_SAFE_INTEGER);

Deno.test("duration() reads units and bare milliseconds", () => {
  const rows: [unknown, number | undefined][] = [
    ["500ms", 500],
    ["20s", 20_000],
    ["5m", 300_000],
    ["1h", 3_600_000],
    ["250", 250],
    [250, 250],
    ["1.5s", 1_500],
    ["1.5", undefined],
    ["-1s", undefined],
    ["5 m", 300_000],
    ["5M", undefined],
    ["5d", 432_000_000],
    ["", undefined],
    [1.5, undefined],
    [true, undefined],
    ["constructor", undefined],
    ["1constructor", undefined],
  ];
  for (const [raw, ms] of rows) assert.equal(anyDuration.read(raw), ms, String(raw));
});

Deno.test("size() reads units and bare bytes", () => {
  const rows: [unknown, number | undefined][] = [
    ["64KiB", 65_536],
    ["8MiB", 8_388_608],
    ["1GiB", 1_073_741_824],
    ["12B", 12],
    ["12", 12],
    ["1KB", 1_000],
    ["1.5 Mi", 1_572_864],
    ["1k", undefined],
  ];
  for (const [raw, bytes] of rows) assert.equal(anySize.read(raw), bytes, String(raw));
});

Deno.test("duration() and size() take back what they write", async () => {
  await fc.assert(fc.property(fc.maxSafeNat(), (value) => {
    assert.equal(anyDuration.read(anyDuration.write(value)), value);
    assert.equal(anySize.read(anySize.write(value)), value);
  }));
  assert.equal(anyDuration.write(90_000), "90s");
  assert.equal(anySize.write(32 * 2 ** 20), "32MiB");
});

Deno.test("duration(), size() and integer() keep to their bounds", () => {
  assert.equal(duration(1000, 2000).read("999ms"), undefined);
  assert.equal(duration(1000, 2000).read("1s"), 1000);
  assert.equal(size(1, 10).read("11B"), undefined);
  assert.deepEqual(["1", "4", "5", "0", "x", "2KiB"].map((raw) => integer(1, 4).read(raw)), [
    1,
    4,
    undefined,
    undefined,
    undefined,
    undefined,
  ]);
});

Deno.test("hostPort reads names, IPv4 and bracketed IPv6", () => {
  assert.deepEqual(hostPort.read("127.0.0.1:4437"), { hostname: "127.0.0.1", port: 4437 });
  assert.deepEqual(hostPort.read("[::1]:0"), { hostname: "::1", port: 0 });
  assert.deepEqual(hostPort.read({ hostname: "::1", port: 1 }), { hostname: "::1", port: 1 });
  assert.equal(hostPort.write({ hostname: "::1", port: 80 }), "[::1]:80");
  const refused = [
    "4437",
    ":4437",
    "host",
    "host:",
    "host:x",
    "host:65536",
    "::1:80",
    "http://a:1",
  ];
  for (const raw of [...refused, { hostname: "a b", port: 1 }, { hostname: "a", port: -1 }, null]) {
    assert.equal(hostPort.read(raw), undefined, JSON.stringify(raw));
  }
});

Deno.test("corsOrigin reads everybody, nobody and lists", () => {
  assert.equal(corsOrigin.read("*"), "*");
  assert.equal(corsOrigin.read("off"), "off");
  assert.deepEqual(corsOrigin.read("https://a.example, http://localhost:3000"), [
    "https://a.example",
    "http://localhost:3000",
  ]);
  assert.deepEqual(corsOrigin.read(["https://a.example"]), ["https://a.example"]);
  const apps = ["capacitor://localhost", "tauri://localhost", "chrome-extension://abc", "app://."];
  assert.deepEqual(corsOrigin.read(apps.join()), apps);
  for (
    const raw of [
      "",
      "a.example",
      "https://a.example/",
      "ftp://a",
      "localhost:3000",
      "tauri://localhost/",
      "https://a,*",
      [],
      [1],
      1,
    ]
  ) {
    assert.equal(corsOrigin.read(raw), undefined, JSON.stringify(raw));
  }
});

Deno.test("onOff, choice() and path take what they name alone", () => {
  assert.deepEqual(["on", "off", true, false].map(onOff.read), [true, false, true, false]);
  assert.deepEqual(["maybe", 1, ""].map(onOff.read), [undefined, undefined, undefined]);
  assert.equal(choice(["a", "b"]).read("b"), "b");
  assert.equal(choice(["a", "b"]).read("c"), undefined);
  assert.equal(path.read("./x y"), "./x y");
  assert.deepEqual(["", "a\0b", 1].map(path.read), [undefined, undefined, undefined]);
});

Deno.test("webUrl takes where a server is, and nothing that it would not be asked with", () => {
  for (const good of ["http://10.0.0.9:9000", "https://s3.example", "https://s3.example/base"]) {
    assert.equal(webUrl.read(good), good);
  }
  const bad = [
    "https://*.example",
    "s3.example",
    "s3://b",
    "http://u:p@a",
    "http://a/?x=1",
    "http://a/#b",
    "",
    5,
  ];
  for (const raw of bad) assert.equal(webUrl.read(raw), undefined, String(raw));
});

const PEERS = [
  { nodeId: 1, url: "http://10.0.0.1:4437" },
  { nodeId: 2, url: "http://[::1]:4437", cluster: { hostname: "::1", port: 7000 } },
  { nodeId: 30, url: "https://c.example" },
];

Deno.test("raftPeers reads a list as text, parted by commas or white space", () => {
  const text =
    "1=http://10.0.0.1:4437,2=http://[::1]:4437,cluster=[::1]:7000,30=https://c.example/";
  assert.deepEqual(raftPeers.read(text), PEERS);
  assert.deepEqual(raftPeers.read(`  ${text.replaceAll(",", "\n ")}\n`), PEERS);
  assert.deepEqual(raftPeers.read(raftPeers.write(PEERS)), PEERS);
  assert.deepEqual(raftPeers.read(""), []);
  assert.equal(raftPeers.write([]), "");
});

Deno.test("raftPeers reads lists of a file and of a program", () => {
  assert.deepEqual(raftPeers.read(raftPeers.write(PEERS).split(/,(?=[0-9])/)), PEERS);
  assert.deepEqual(
    raftPeers.read([
      { node_id: 1, url: "http://10.0.0.1:4437" },
      { node_id: 2, url: "http://[::1]:4437", cluster: "[::1]:7000" },
      PEERS[2],
    ]),
    PEERS,
  );
  assert.deepEqual(raftPeers.read(PEERS), PEERS);
});

Deno.test("raftPeers refuses ids twice, and what is no peer", () => {
  const refused: unknown[] = [
    "1=http://a:1,1=http://b:1",
    "0=http://a:1",
    "-1=http://a:1",
    "x=http://a:1",
    "http://a:1",
    "1=a:1",
    "1=ftp://a",
    "1=http://a/path",
    "1=http://u:p@a",
    "1=http://a:99999",
    "cluster=a:1",
    "1=http://a:1,cluster=a",
    "1=http://a:1,cluster=a:0",
    "1=http://a:1,cluster=a:1,cluster=a:2",
    [{ node_id: 1.5, url: "http://a" }],
    [{ node_id: 1 }],
    [{ node_id: 1, url: "http://a", clutser: "a:1" }],
    [null],
    { 1: "http://a" },
    7,
    Array.from({ length: 65 }, (_, at) => `${at + 1}=http://a:${at + 1}`),
  ];
  for (const raw of refused) assert.equal(raftPeers.read(raw), undefined, JSON.stringify(raw));
});

Deno.test("lists take white space in place of commas, and words take any case", () => {
  const origins = ["https://a.example", "https://b.example"];
  assert.deepEqual(corsOrigin.read(origins.join(" ")), origins);
  assert.deepEqual(hostNames.read("a, b c"), ["a", "b", "c"]);
  assert.equal(hostPorts.read("a:1 b:2")?.length, 2);
  assert.equal(choice(["always", "never"]).read("Always"), "always");
  assert.deepEqual(["TRUE", "No"].map(onOff.read), [true, false]);
  assert.equal(corsOrigin.read("OFF"), "off");
});

Deno.test("limits take rates as people write them", () => {
  const { requests, bytes } = LIMIT_KINDS;
  for (const text of ["100/m", "100/min", "100 / min", "100 per minute", "100/60s", "100/1 min"]) {
    assert.deepEqual(requests.read(text), { amount: 100, periodMs: 60_000 }, text);
  }
  assert.deepEqual(requests.read("1000/d"), { amount: 1_000, periodMs: 86_400_000 });
  assert.deepEqual(bytes.read("1.5 MB/s"), { amount: 1_500_000, periodMs: 1_000 });
  for (const text of ["100/60", "100/M", "1/w", "1.5/s", "100", "/s", "1/s/s"]) {
    assert.equal(requests.read(text), undefined, text);
  }
  assert.equal(bytes.read("10Mb/s"), undefined);
  assert.match(bytes.hint?.("10Mb/s") ?? "", /bytes, not bits/);
});

Deno.test("corsOrigin refuses null, and says what helps instead", () => {
  for (const text of ["null", "https://a.example, null", "file://", "file:///app/index.html"]) {
    assert.equal(corsOrigin.read(text), undefined);
    assert.match(corsOrigin.hint?.(text) ?? "", /serve the page from/);
  }
});
