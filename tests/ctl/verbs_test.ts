/** Commands of ursulactl with simulated nodes. */

import assert from "node:assert/strict";
import { GivenCluster } from "../fixtures/ctl_cluster.ts";
import { GivenPlanes, refusal } from "../fixtures/ctl_planes.ts";
import { ctl, type CtlOptions } from "./ctl.ts";
import { deadUrl } from "./front.ts";

const FROM_STDIN = ["--config", "-"];

/** Runs a command with the cluster's manifest as standard input. */
function run(planes: GivenPlanes, args: string[], options: CtlOptions = {}) {
  return ctl([...args, ...FROM_STDIN], { stdin: planes.manifest, ...options });
}

Deno.test("status has a line for a node that doesn't respond", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  planes.cluster.kill(planes.cluster.node(2));
  const cores = [0.2, 0.57].map((busy) => ({ disk_slow: false, load: { busy } }));
  Object.assign(planes.cluster.node(1), { extra: { cores } });
  // Release 0.13.0 reports no load.
  Object.assign(planes.cluster.node(3), { extra: { cores: [{ disk_slow: false }] } });
  const { code, stdout } = await run(planes, ["status"]);
  assert.equal(code, 0);
  const [health, command, ...lines] = stdout.trimEnd().split("\n");
  assert.equal(
    health,
    "Writes continue, but another failure stops them: node 2 is down. Start it.",
  );
  assert.equal(command, "  ssh host-2 systemctl restart ursula");
  assert.match(
    lines[0] ?? "",
    /^NODE {2}STATE {2}GROUPS {2}LEADS {2}LAG {2}SHARDS {2}BUSY {2}UPTIME +VERSION {2}ADDRESS$/,
  );
  assert.match(lines[1] ?? "", /^1 {5}up +4 +2 +0 +2 +57% +\d+ m \d+ s +0 +http:/);
  assert.match(lines[2] ?? "", /^2 {5}down( +-){7} +http:/);
  assert.match(lines[3] ?? "", /^3 {5}up +4 +\d +0 +1 +- +\d+ m/);
  assert.equal(lines[4], "node 2 is down: the node responded with status 503");
  const json = await run(planes, ["status", "--json"]);
  const { health: { code: why }, nodes } = JSON.parse(json.stdout) as {
    health: { code: string };
    nodes: { state: string }[];
  };
  assert.equal(why, "node_down");
  assert.deepEqual(nodes.map(({ state }) => state), ["up", "down", "up"]);
});

Deno.test("status says that the manifest is out of date if the others reach a node", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const { nodes: [first, second, third] } = JSON.parse(planes.manifest);
  const peers = { nodes: { 2: { connected: true } } };
  for (const id of [1, 3]) Object.assign(planes.cluster.node(id), { extra: { peers } });
  const url = deadUrl();
  const nodes = [first, { ...second, http_url: url, admin_url: url }, third];
  const { stdout } = await ctl(["status", ...FROM_STDIN], { stdin: JSON.stringify({ nodes }) });
  const [health] = stdout.split("\n");
  assert.equal(
    health,
    `Everything works, but your manifest is out of date: node 2 isn't at ${url}.`,
  );
});

Deno.test("status says how full the fullest memory is, and warns when it is short", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const statusAt = async (state_bytes: number) => {
    const uses = { streams: 1, positions: 2 };
    const memory = { state_bytes, state_bytes_max: 100, uses, full_in_ms: 9 * 86_400_000 };
    Object.assign(planes.cluster.node(2), { extra: { memory } });
    return (await run(planes, ["status"])).stdout;
  };
  assert.match(
    await statusAt(40),
    /\nthe memory of node 2 is 40 % full, mostly with events .* 9 days/,
  );
  assert.match(await statusAt(85), /^Writes continue, but the memory of node 2 is 85 % full/);
});

Deno.test("status names a node that the manifest lacks", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const nodes = JSON.parse(planes.manifest).nodes.slice(0, 2);
  const peers = { nodes: { 3: { connected: true } } };
  for (const id of [1, 2]) Object.assign(planes.cluster.node(id), { extra: { peers } });
  const stdin = JSON.stringify({ nodes });
  const { stdout } = await ctl(["status", ...FROM_STDIN], { stdin });
  assert.match(stdout, /^Everything works, but your manifest is out of date: it lacks node 3\.\n/);
  assert.match(stdout, /the cluster also has node 3, which you can add to the manifest/);
});

Deno.test("status says which node doesn't catch up, and how many entries it lacks", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const third = planes.cluster.node(3);
  Object.assign(third, { lag: 70, catchesUpBy: 0, stalledSinceMs: Date.UTC(2030, 0, 31, 14, 5) });
  const { stdout } = await run(planes, ["status"]);
  // Node 3 leads one of the four groups.
  assert.match(
    stdout,
    /^Writes continue, but another failure stops them: node 3 lacks 210 log entries in 3 groups, and has made no progress since 2030-01-31 14:05:00 UTC\. /,
  );
  assert.match(stdout, /^3 {5}up +4 +1 +70 /m);
});

Deno.test("status knows leaders that aren't in the manifest", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const [only] = JSON.parse(planes.manifest).nodes;
  const stdin = JSON.stringify({ nodes: [only] });
  const healthy = await ctl(["status", ...FROM_STDIN], { stdin });
  assert.doesNotMatch(healthy.stdout, /without a leader/);
  planes.cluster.leaders[1] = undefined;
  const { stdout } = await ctl(["status", ...FROM_STDIN], { stdin });
  assert.match(stdout, /^groups without a leader: 1$/m);
  const json = JSON.parse((await ctl(["status", "--json", ...FROM_STDIN], { stdin })).stdout);
  assert.deepEqual(json.groups_without_leader, [1]);
});

Deno.test("the error of commands that need a leader contains one that is missing in the manifest", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const [only] = JSON.parse(planes.manifest).nodes;
  const { code, stderr } = await ctl(["set-voters", "--voters", "1", ...FROM_STDIN], {
    stdin: JSON.stringify({ nodes: [only] }),
  });
  assert.equal(code, 2, stderr);
  assert.match(stderr, /node 2, which leads group 1, is not in the manifest; list all nodes/);
});

Deno.test("status distinguishes nodes that reject the token, wait for others, or are down", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const error = { code: "not_ready", message: "refused: not_ready", formation: { reason: "why" } };
  planes.intercept = (order) =>
    order.startsWith("1 ")
      ? refusal(401, "unauthorized")
      : order.startsWith("2 ")
      ? Response.json({ error }, { status: 503 })
      : undefined;
  const { stdout } = await run(planes, ["status"]);
  assert.match(stdout, /^1 +no access +- /m);
  assert.match(stdout, /^2 +forming +- /m);
  assert.match(stdout, /^3 +up +4 /m);
  assert.match(stdout, /^node 1 denies access: refused: unauthorized$/m);
  assert.match(stdout, /^node 2 waits for its cluster to form: refused: not_ready$/m);
  assert.doesNotMatch(stdout, /down|without a leader/);
  // Also without ids.
  const urls = JSON.parse(planes.manifest).nodes.flatMap((
    node: { http_url: string },
  ) => ["--url", node.http_url]);
  const { code, stderr } = await ctl(["status", "--json", ...urls]);
  assert.equal(code, 1, "admin ports are the next ones, where nobody listens");
  assert.match(stderr, /connection refused/);
});

Deno.test("status shows nodes that don't return their id", async () => {
  const answer = () => refusal(403, "forbidden");
  let port = 0;
  const servers: Deno.HttpServer<Deno.NetAddr>[] = [];
  // Two consecutive ports, for a node's client and admin API.
  while (servers.length < 2) {
    const first = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, answer);
    port = first.addr.port;
    try {
      const next = { hostname: "127.0.0.1", port: port + 1, onListen() {} };
      servers.push(first, Deno.serve(next, answer));
    } catch {
      await first.shutdown();
    }
  }
  const url = `http://127.0.0.1:${port}`;
  const { code, stdout } = await ctl(["status", "--url", url]);
  const json = JSON.parse((await ctl(["status", "--url", url, "--json"])).stdout);
  await Promise.all(servers.map((server) => server.shutdown()));
  assert.equal(code, 0);
  assert.match(stdout, /^- +no access /m);
  assert.match(stdout, /^the node at http:\S+ denies access: refused: forbidden$/m);
  assert.deepEqual([json.nodes[0].id, json.nodes[0].state], [null, "no access"]);
});

Deno.test("status shows each warning of a node once", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const clock = (message: string) => ({ code: "clock", node_id: 3, message });
  planes.cluster.node(1).extra = { warnings: [clock("seen by node 1")] };
  planes.cluster.node(3).extra = {
    warnings: [clock("its own"), { code: "disk", node_id: 3, message: "full" }],
    certificates: { clients: { expires_at_ms: 0, days_left: 40 } },
  };
  const { stdout } = await run(planes, ["status"]);
  assert.deepEqual(stdout.trimEnd().split("\n").slice(5), [
    "node 3: its own",
    "node 3: full",
    "the first certificate expires in 40 days, on node 3",
  ]);
  const json = JSON.parse((await run(planes, ["status", "--json"])).stdout);
  assert.equal(json.warnings.length, 2);
  assert.equal(json.nodes[2].certificates.clients.days_left, 40);
});

Deno.test("restart doesn't restart a node that rejects the token, because it can't be drained", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  planes.intercept = (order) => order.startsWith("3 ") ? refusal(401, "unauthorized") : undefined;
  const { code, stderr } = await run(planes, ["restart", "--dry-run", "--restart-cmd", "x"]);
  assert.equal(code, 2, stderr);
  assert.match(stderr, /node 3 denies access: refused: unauthorized/);
  const only = await run(planes, ["restart", "--nodes", "3", "--restart-cmd", "x"], {
    shell: () => assert.fail("the command must not run"),
  });
  assert.equal(only.code, 2, only.stderr);
  assert.match(only.stderr, /node 3 denies access/);
});

Deno.test("status has colors on a terminal, but not with NO_COLOR", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const on = await run(planes, ["status"], { terminal: true });
  assert.ok(on.stdout.includes("\x1b[2mNODE"), on.stdout);
  const off = await run(planes, ["status"], { terminal: true, env: { NO_COLOR: "1" } });
  assert.ok(!off.stdout.includes("\x1b"), off.stdout);
});

Deno.test("status detects that a node has another id", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const { nodes } = JSON.parse(planes.manifest);
  [nodes[0].admin_url, nodes[1].admin_url] = [nodes[1].admin_url, nodes[0].admin_url];
  const { stdout } = await ctl(["status", ...FROM_STDIN], { stdin: JSON.stringify({ nodes }) });
  assert.match(stdout, /^node 1 is down: node 2 responds at its address$/m);
});

Deno.test("every command sends the token from the flag or the environment", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  await run(planes, ["status", "--token", "a"], { env: { URSULA_TOKEN: "b" } });
  await run(planes, ["status"], { env: { URSULA_TOKEN: "b" } });
  await run(planes, ["status"]);
  // The readiness of the client API needs no token.
  assert.deepEqual([...planes.tokens].sort(), ["Bearer a", "Bearer b", null]);
});

Deno.test("a request is repeated once after a 503, but not after other errors", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  planes.intercept = () => planes.orders.length === 1 ? refusal(503, "overloaded") : undefined;
  assert.equal((await run(planes, ["undrain", "--node", "2"])).code, 0);
  assert.equal(planes.orders.length, 2);
  planes.intercept = () => refusal(403, "forbidden");
  const { code, stderr } = await run(planes, ["undrain", "--node", "2"]);
  assert.equal(code, 1);
  assert.equal(stderr, "ursulactl: undrain: failed: refused: forbidden\n");
  assert.equal(planes.orders.length, 3);
});

Deno.test("transfer follows the leader", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  let isFirst = true;
  planes.intercept = (order) => {
    if (!order.endsWith("/raft/1/leader/transfer/3") || !isFirst) return undefined;
    isFirst = false;
    // The leader has just changed.
    planes.cluster.leaders[1] = 1;
    return undefined;
  };
  const { code, stderr } = await run(planes, ["transfer", "--node", "3", "--group", "1"]);
  assert.equal(code, 0, stderr);
  assert.deepEqual(planes.orders, [
    "2 POST /__ursula/raft/1/leader/transfer/3",
    "1 POST /__ursula/raft/1/leader/transfer/3",
  ]);
});

Deno.test("commands change nothing with --dry-run", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const rows: string[][] = [
    ["drain", "--node", "1"],
    ["undrain", "--node", "1"],
    ["restart", "--restart-cmd", "false"],
    ["replace-node", "--node", "1"],
    ["transfer", "--node", "1", "--all"],
    ["add-learner", "--node", "1", "--group", "1"],
    ["set-voters", "--voters", "1,2"],
    ["snapshot", "--all"],
    ["purge", "--node", "1", "--group", "0,2"],
    ["flush-cold", "/demo/a"],
  ];
  for (const row of rows) {
    for (const json of [[], ["--json"]]) {
      const { code, stdout, stderr } = await run(planes, [...row, "--dry-run", ...json]);
      assert.equal(code, 0, stderr);
      assert.ok(stdout.endsWith("\n"), row.join(" "));
      if (json.length > 0) assert.equal(JSON.parse(stdout).dry_run, true, row.join(" "));
    }
  }
  assert.deepEqual(planes.orders, []);
});

Deno.test("replace-node waits for a node that is still starting", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  assert.equal((await run(planes, ["transfer", "--node", "1", "--all"])).code, 0);
  let rejections = 4;
  planes.intercept = (order) =>
    order.startsWith("2 ") && rejections-- > 0 ? refusal(503, "not_ready") : undefined;
  const { code, stdout, stderr } = await run(planes, ["replace-node", "--node", "2"]);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^node 2 has its data/);
});

Deno.test("restart --dry-run shows what would prevent the start", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const command = "ssh {host} restart {node_id}";
  const { stdout } = await run(planes, ["restart", "--dry-run", "--restart-cmd", command]);
  assert.equal(stdout.split("\n")[0], "node 1: move 2 leaderships, run: ssh host-1 restart 1");
  planes.cluster.kill(planes.cluster.node(3));
  const { code, stderr } = await run(planes, ["restart", "--dry-run", "--restart-cmd", command]);
  assert.equal(code, 2);
  assert.match(
    stderr,
    /^ursulactl: restart: aborted: the restart could not start now: node 3 does not respond/,
  );
});

Deno.test("restart touches no node if a later one has no value for a placeholder", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const manifest = JSON.parse(planes.manifest);
  manifest.nodes[0].instance_id = "i-1";
  const commands: string[] = [];
  const args = ["restart", "--restart-cmd", "reboot {instance_id}", ...FROM_STDIN];
  const { code, stderr } = await ctl(args, {
    stdin: JSON.stringify(manifest),
    shell: (command) => {
      commands.push(command);
      return Promise.reject(new Error("no command may run"));
    },
  });
  assert.notEqual(code, 0);
  assert.match(stderr, /--restart-cmd contains \{instance_id\}, but node 2 has no instance_id/);
  assert.deepEqual([...commands, ...planes.orders], []);
});

Deno.test("restart exits with 2 if it is interrupted, after the node is running and undrained", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  const { cluster } = planes;
  let interrupt = () => {};
  const { code, stdout, stderr } = await run(planes, [
    "restart",
    "--restart-cmd",
    "restart {node_id} {host} {http_url}",
    "--json",
  ], {
    terminal: true,
    onStart: (stop) => interrupt = stop,
    shell: (command) => {
      assert.match(command, /^restart 1 host-1 http:\/\/127\.0\.0\.1:\d+$/);
      assert.ok(!cluster.leaders.includes(1));
      cluster.kill(cluster.node(1));
      // The node is down for a number of requests, so that there is time for a line of progress.
      let asked = 0;
      planes.intercept = (order) => {
        if (order.startsWith("1 ") && ++asked === 12) cluster.start(cluster.node(1));
        return undefined;
      };
      interrupt();
      return Promise.resolve(0);
    },
  });
  assert.equal(code, 2);
  const { done, left, aborted } = JSON.parse(stdout);
  assert.deepEqual({ done, left, aborted }, { done: [1], left: [2, 3], aborted: "interrupted" });
  assert.match(stderr, /interrupted: stopping at the next safe point/);
  assert.ok(stderr.includes("\r\x1b[K0/3 waiting for node 1: "), stderr);
  const last = "\x1b[Kursulactl: restart: aborted: interrupted (restarted: 1; left: 2, 3); " +
    "to continue, run this again with --nodes 2,3\n";
  assert.ok(stderr.endsWith(last), stderr);
  assert.ok(cluster.nodes.every(({ up, draining }) => up && !draining));
});

Deno.test("restart exits immediately if it is interrupted again", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  let interrupt = () => {};
  const { code, stderr } = await run(planes, ["restart", "--restart-cmd", "x"], {
    onStart: (stop) => interrupt = stop,
    shell: () => {
      interrupt();
      interrupt();
      return Promise.resolve(1);
    },
  });
  assert.equal(code, 1);
  assert.match(stderr, /node 1 may be drained or down; .*--nodes 1,2,3; .*undrain --node 1 --/);
});

Deno.test("drain fails and undrains if no leadership moves", async () => {
  await using planes = new GivenPlanes(new GivenCluster());
  planes.cluster.node(1).stuck = true;
  const began = performance.now();
  // Speeds up the clock, because this takes fifteen seconds.
  const now = performance.now.bind(performance);
  performance.now = () => began + (now() - began) * 30;
  try {
    const { code, stderr } = await run(planes, ["drain", "--node", "1"]);
    assert.equal(code, 2);
    assert.match(
      stderr,
      /^ursulactl: drain: aborted: node 1 still leads 2 groups; the drain was undone/,
    );
    assert.equal(planes.cluster.node(1).draining, false);
  } finally {
    performance.now = now;
  }
});

Deno.test("errors for an invalid manifest or command line have one line", async () => {
  const rows: [args: string[], stdin: string, line: RegExp][] = [
    [["status", ...FROM_STDIN], "{", /^ursulactl: status: usage: standard input: not valid JSON/],
    [["status", ...FROM_STDIN], "{}", /usage: standard input: nodes: expected/],
    [["status", "--config", "/nowhere"], "", /usage: --config: cannot read \/nowhere/],
    [
      ["status", "--config", "a", "--url", "http://a"],
      "",
      /use either --config or --url, not both/,
    ],
    [["status", "--url", deadUrl()], "", /^ursulactl: status: failed: .*connection refused/],
    [["drain"], "", /^ursulactl: usage: required option '--node <n>' not specified/],
    [["drane"], "", /^ursulactl: usage: unknown command 'drane' \(Did you mean drain\?\)/],
    [["snapshot"], "", /^ursulactl: snapshot: usage: choose the groups: --group <g>, or --all/],
    [["flush-cold"], "", /usage: choose the streams: names such as \/demo\/hello, or --all/],
    [["cat", "/a/b", "--from", "x"], "", /usage: --from: expected beginning, now or an offset/],
  ];
  for (const [args, stdin, line] of rows) {
    const { code, stdout, stderr } = await ctl(args, { stdin });
    assert.equal(code, 1, args.join(" "));
    assert.equal(stdout, "");
    assert.match(stderr, line);
    assert.equal(stderr.trimEnd().split("\n").length, 1, stderr);
  }
  const help = await ctl([]);
  assert.equal(help.code, 1);
  assert.match(help.stderr, /^Usage: ursulactl /);
  assert.match((await ctl(["--version"])).stdout, /^ursulactl \d/);
  assert.match((await ctl(["cat", "--help"])).stdout, /^Usage: ursulactl cat /);
});
