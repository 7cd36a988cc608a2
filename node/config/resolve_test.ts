import assert from "node:assert/strict";
import { OPTION_KEYS, OPTIONS } from "./options.ts";
import { PROFILES } from "./profiles.ts";
import { configFromInput, resolveConfig, type ResolvedConfig } from "./resolve.ts";
import { printConfig, showValue } from "./print.ts";
import { text } from "./kinds.ts";

const machine = { cores: 6, home: "/home/me" };

interface Layers {
  readonly flags?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
  readonly file?: string;
}

/** Resolves the layers. The file is `u.json`, and a flag names it. */
function resolve({ flags = {}, env = {}, file }: Layers): Promise<ResolvedConfig> {
  const all = file === undefined ? flags : { config: "u.json", ...flags };
  return resolveConfig({
    flags: new Map(Object.entries(all)),
    env,
    readFile: (path) =>
      path === "u.json" && file !== undefined
        ? Promise.resolve(file)
        : Promise.reject(new Error("no such file")),
    machine,
  });
}

Deno.test("resolveConfig() gives every option its default when nothing is given", async () => {
  const { config, origins, warnings } = await resolve({});
  assert.equal(config.cores, 6);
  assert.equal(config.raftGroupCount, 64);
  assert.equal(config.longPollTimeoutMs, 20_000);
  assert.equal(config.maxAppendBytes, 32 * 2 ** 20);
  for (const key of OPTION_KEYS) assert.equal(origins[key], "default");
  assert.deepEqual(warnings, []);
});

Deno.test("resolveConfig() lets each layer win over those below", async () => {
  const file = '{ "profile": "tiny", "raft_group_count": 5 }';
  const env = { URSULA_RAFT_GROUP_COUNT: "6" };
  const flags = { "raft-group-count": "7" };
  const rows: [Layers, number, string][] = [
    [{}, 64, "default"],
    [{ flags: { profile: "tiny" } }, 4, "profile tiny"],
    [{ file }, 5, "u.json"],
    [{ file, env }, 6, "URSULA_RAFT_GROUP_COUNT"],
    [{ file, env, flags }, 7, "--raft-group-count"],
    [{ flags: { profile: "tiny" }, env }, 6, "URSULA_RAFT_GROUP_COUNT"],
  ];
  for (const [layers, count, origin] of rows) {
    const { config, origins } = await resolve(layers);
    assert.equal(config.raftGroupCount, count);
    assert.equal(origins.raftGroupCount, origin);
  }
});

Deno.test("resolveConfig() takes the profile from its own highest layer", async () => {
  const layers = { file: '{"profile":"tiny"}', env: { URSULA_PROFILE: "large" } };
  assert.equal((await resolve(layers)).config.raftGroupCount, 256);
  const none = await resolve({ ...layers, flags: { profile: "none" } });
  assert.equal(none.config.raftGroupCount, 64);
});

Deno.test("resolveConfig() finds the config file through the environment", async () => {
  const { config } = await resolveConfig({
    flags: new Map(),
    env: { URSULA_CONFIG: "here.json" },
    readFile: (path) => Promise.resolve(`{"cluster_id": "${path}"}`),
    machine,
  });
  assert.equal(config.clusterId, "here.json");
});

Deno.test("resolveConfig() reads JSON numbers and booleans of a file", async () => {
  const file = '{ "long_poll_timeout": 1500, "raft_memory": true, "cors_origin": ["http://a"] }';
  const { config } = await resolve({ file });
  assert.equal(config.longPollTimeoutMs, 1500);
  assert.equal(config.raftMemory, true);
  assert.deepEqual(config.corsOrigin, ["http://a"]);
});

Deno.test("resolveConfig() fails with one line that says what would be right", async () => {
  const rows: [Layers, string][] = [
    [
      { flags: { listen: "4437" } },
      "--listen 4437: expected HOST:PORT, such as 127.0.0.1:4437 or [::1]:4437",
    ],
    [{ flags: { fsync: "often" } }, "--fsync often: expected one of always, never"],
    [{ flags: { "data-dir": "" } }, '--data-dir "": expected a path'],
    [{ flags: { lisen: "x" } }, "unknown flag --lisen; did you mean --listen?"],
    [{ flags: { qqqqqqqqq: "x" } }, "unknown flag --qqqqqqqqq; see --help"],
    [
      { env: { URSULA_CORE_COUNT: "many" } },
      "URSULA_CORE_COUNT many: expected a whole number from 1 to 256",
    ],
    [
      { file: '{"core_count": 1.5}' },
      "u.json: core_count 1.5: expected a whole number from 1 to 256",
    ],
    [{ file: '{"raft_memory": "maybe"}' }, "u.json: raft_memory maybe: expected on or off"],
    [{ file: '{"lisen": 1}' }, "unknown key lisen in u.json; did you mean listen?"],
    [{ file: '{"data-dir": "x"}' }, "unknown key data-dir in u.json; did you mean data_dir?"],
    [{ file: "[]" }, 'config file u.json: expected a JSON object such as {"listen": …}'],
    [{ flags: { config: "gone.json" } }, "cannot read the config file gone.json: no such file"],
    [
      { flags: { "max-append-bytes": "1GiB" } },
      "--max-body-bytes-in-flight (256MiB) must be at least --max-append-bytes (1GiB)",
    ],
    [
      { flags: { "max-batch-bytes": "1GiB" } },
      "--max-body-bytes-in-flight (256MiB) must be at least --max-batch-bytes (1GiB)",
    ],
  ];
  for (const [layers, message] of rows) {
    await assert.rejects(resolve(layers), { name: "ConfigError", message });
  }
});

Deno.test("resolveConfig() names the place, not the content, when a file is broken", async () => {
  const file = '{\n  "cluster_id": "secret" "x"\n}';
  await assert.rejects(resolve({ file }), (error: Error) => {
    assert.match(error.message, /^config file u\.json is not valid JSON(, at line 2 column \d+)?$/);
    return true;
  });
});

Deno.test("resolveConfig() warns about unknown variables of its own prefix alone", async () => {
  const env = { URSULA_LISTE: "x", PATH: "/bin", URSULA_LOG_LEVEL: "" };
  const { config, warnings } = await resolve({ env });
  assert.deepEqual(warnings, [
    "ignored unknown variable URSULA_LISTE; did you mean URSULA_LISTEN?",
  ]);
  assert.equal(config.logLevel, "info");
});

Deno.test("resolveConfig() refuses a typo of a variable that protects data, if that is unset", async () => {
  const typos = {
    URSULA_AUTH_FILE: [
      "URSULA_AUTHFILE",
      "URSLA_AUTH_FILE",
      "URSULA_ATUH_FIEL",
      "ursula_auth_file",
    ],
    URSULA_DATA_DIR: ["URSULA_DATADIR", "URSULA_DAT_DIRS"],
    URSULA_CLUSTER_SECRET: ["URSULA_CLUSTERSECRETS"],
    URSULA_TLS_CERT: ["URSULA_SSL_CERT", "URSULA_TLS_CRT"],
    URSULA_TLS_KEY: ["URSULA_TSL_KEY"],
    URSULA_CONFIG: ["URSULA_CONFG"],
  };
  const flags = { "auth-file": "a", "tls-cert": "c", "tls-key": "k" };
  const file = '{ "data_dir": "d", "cluster_secret": "s" }';
  for (const [meant, names] of Object.entries(typos)) {
    for (const name of names) {
      const env = { [name]: "x" };
      const message = `unknown variable ${name}; rename it to ${meant}, or unset it`;
      await assert.rejects(resolve({ env }), { name: "ConfigError", message });
      await resolve({ env, flags, file });
    }
  }
  const others = ["URSULA_HOME", "URSULA_ADMIN_PORT", "URSULA_CONF", "URSULA_DATA"];
  const env = Object.fromEntries(others.map((name) => [name, "x"]));
  const link = { URSULA_TLS_PORT: "tcp://10.0.0.1:443" };
  const { warnings } = await resolve({ env: { ...env, ...link, URSULA_DATADIR: "" } });
  assert.equal(warnings.length, others.length + 1);
});

Deno.test("resolveConfig() refuses any URSULA_AUTH variable without an auth file", async () => {
  const rows = [["URSULA_AUTH", "on"], ["URSULA_AUTH_PATH", ""], ["URSULA_AUTH_FILE", ""]] as const;
  for (const [name, value] of rows) {
    const env = { [name]: value };
    await assert.rejects(resolve({ env }), new RegExp(`set URSULA_AUTH_FILE .* or unset ${name}$`));
    assert.equal((await resolve({ env, file: '{ "auth_file": "a" }' })).config.authFile, "a");
  }
});

Deno.test("resolveConfig() refuses options for automatic backups without S3", async () => {
  const s3 = { "cold-backend": "s3", "cold-s3-bucket": "ursula" };
  const join = { join: "127.0.0.1:14437" };
  for (const [flag, value] of [["backup-interval", "5m"], ["backup-retention", "14d"]] as const) {
    const given = { [flag]: value },
      refusal = new RegExp(`--${flag} .*--cold-backend s3; remove it`);
    const withoutS3: Layers["flags"][] = [
      {},
      { "raft-memory": "on" },
      { ...join, "cold-backend": "fs" },
    ];
    for (const more of withoutS3) {
      await assert.rejects(resolve({ flags: { ...given, ...more } }), refusal);
    }
    for (const more of [s3, join, { "cold-move-to": "s3://ursula" }, { [flag]: "0" }]) {
      await resolve({ flags: { ...given, ...more } });
    }
  }
});

Deno.test("resolveConfig() warns about settings that others make useless", async () => {
  const warned = async (layers: Layers) => (await resolve(layers)).warnings.join("\n");
  const join = { join: "127.0.0.1:14437" }, auth = { "auth-file": "auth.json" };
  assert.equal(await warned({ flags: join }), "");
  assert.match(await warned({ flags: { ...join, "raft-node-id": "2" } }), /ignored --raft-node-id/);
  const listen = { "cluster-listen": "127.0.0.1:5000" };
  const secret = { URSULA_CLUSTER_SECRET: "s".repeat(32) };
  assert.equal(await warned({ flags: listen }), "");
  assert.equal(await warned({ flags: { ...listen, ...auth }, env: secret }), "");
  assert.match(await warned({ flags: { ...listen, ...auth } }), /without URSULA_CLUSTER_SECRET/);
  const env = { URSULA_TOKEN: "t", URSULA_URL: "http://127.0.0.1:4437" };
  assert.equal(await warned({ flags: auth, env }), "");
  assert.match(await warned({ env }), /^URSULA_TOKEN is only for clients[^\n]*$/);
});

Deno.test("configFromInput() takes what a program gives, and checks it alike", () => {
  const config = configFromInput({
    listen: "[::1]:0",
    cores: 1,
    profile: "small",
    longPollTimeoutMs: 10,
    dataDir: undefined,
  }, machine);
  assert.deepEqual(config.listen, { hostname: "::1", port: 0 });
  assert.equal(config.raftGroupCount, 16);
  assert.equal(config.longPollTimeoutMs, 10);
  assert.equal(config.dataDir, "./ursula-data");
  assert.throws(() => configFromInput({ cores: 0 }, machine), {
    message: "option cores 0: expected a whole number from 1 to 256",
  });
  assert.throws(() => configFromInput(JSON.parse('{"coreCont":1}'), machine), {
    message: "unknown option coreCont; did you mean cores?",
  });
});

Deno.test("OPTIONS reads back every default and every value of a profile", async () => {
  for (const profile of ["none", ...Object.keys(PROFILES)]) {
    // Only a node with S3 accepts the default interval of backups as an option.
    const s3 = { "cold-backend": "s3", "cold-s3-bucket": "ursula" };
    const resolved = await resolve({ flags: { profile, ...s3 } });
    // A number of groups that is read back is explicit.
    const { hasUsualGroupCount, ...config } = resolved.config;
    assert.equal(hasUsualGroupCount, true);
    const { cluster: _, raftClusterConfig: __, ...input } = config;
    assert.deepEqual(configFromInput(input, machine), config);
    const asText = OPTION_KEYS.filter((key) => config[key] !== undefined).map((key) => {
      const option = OPTIONS[key] as { flag: string; kind: { write(value: unknown): string } };
      return [option.flag, option.kind.write(config[key])];
    });
    assert.deepEqual((await resolve({ flags: Object.fromEntries(asText) })).config, config);
  }
});

Deno.test("PROFILES spells out the defaults in standard", async () => {
  const { config } = await resolve({});
  for (const [key, value] of Object.entries(PROFILES.standard.values)) {
    assert.deepEqual(Object(config)[key], value, key);
  }
});

Deno.test("printConfig() shows every value and where it came from", async () => {
  const lines = printConfig(await resolve({ flags: { "sse-max-age": "90s" } })).split("\n");
  assert.equal(lines.length, OPTION_KEYS.length + 1);
  assert.match(lines[0] ?? "", /^--listen +127\.0\.0\.1:4437 +default$/);
  assert.ok(lines.some((line) => /^--sse-max-age +90s +--sse-max-age$/.test(line)));
});

Deno.test("showValue() masks what is secret", () => {
  const option = {
    flag: "token",
    group: "Node" as const,
    kind: text("TOKEN", /./, "a token"),
    fallback: "",
    help: "",
  };
  assert.equal(showValue(option, "hush"), "hush");
  assert.equal(showValue({ ...option, secret: true }, "hush"), "***");
});

Deno.test("resolveConfig() takes values without what shells and env files leave around them", async () => {
  const quoted = { '"/data"': "/data", "'/data'\r": "/data", "~/u": "/home/me/u", "~": "/home/me" };
  for (const [raw, dataDir] of Object.entries(quoted)) {
    for (
      const layers of [
        { env: { URSULA_DATA_DIR: raw } },
        { flags: { "data-dir": raw } },
        { file: JSON.stringify({ data_dir: raw }) },
      ]
    ) {
      const { config, writtenDataDir } = await resolve(layers);
      assert.deepEqual([config.dataDir, writtenDataDir], [dataDir, raw]);
    }
  }
  const env = { URSULA_RAFT_GROUP_COUNT: '"7"', URSULA_CLUSTER_SECRET: '"s"' };
  const { config, warnings } = await resolve({ env });
  assert.equal(config.raftGroupCount, 7);
  assert.equal(config.clusterSecret, '"s"', "other nodes may have it so, too");
  assert.match(warnings.join(), /quotes around the value of URSULA_CLUSTER_SECRET/);
  await assert.rejects(
    resolve({ flags: { "data-dir": "~bob/u" } }),
    /~bob\/u: expected a path, with the home directory written out/,
  );
});

Deno.test("resolveConfig() refuses text that would begin another folder", async () => {
  const rows: [dataDir: string, message: RegExp][] = [
    ["/data # the volume", /put the comment # the volume on a line of its own/],
    ["/data\t#", /put the comment # on a line of its own/],
    ["$HOME/data", /: expected a path, with variables written out/],
    ["/srv/${NAME}", /with variables written out/],
    ["/srv/$(NAME)", /with variables written out/],
    ["%S/ursula", /with variables written out/],
    ['/data"', /: expected a path without quotes$/],
    ["“/data", /without quotes$/],
    ["/da\u200bta", /without invisible characters$/],
    ["/my\u00a0data", /without invisible characters$/],
  ];
  for (const [URSULA_DATA_DIR, message] of rows) {
    await assert.rejects(resolve({ env: { URSULA_DATA_DIR } }), message);
  }
  for (const typed of ["“/data”", "\u00a0/data\u00a0", '" /data "', "\ufeff/data", "‘/data’\r"]) {
    const { config } = await resolve({ env: { URSULA_DATA_DIR: typed } });
    assert.equal(config.dataDir, "/data", typed);
  }
  assert.equal((await resolve({ flags: { "data-dir": "/disk #2" } })).config.dataDir, "/disk #2");
  await assert.rejects(
    resolve({ env: { URSULA_LISTEN: "0.0.0.0:4437 # all" } }),
    /URSULA_LISTEN 0\.0\.0\.0:4437 # all: put the comment # all on a line of its own; .*--listen/,
  );
  const { warnings } = await resolve({ env: { URSULA_CLUSTER_SECRET: "hush # prod" } });
  assert.match(warnings.join(), /the # in the value of URSULA_CLUSTER_SECRET/);
  assert.doesNotMatch(warnings.join(), /hush|prod/);
});

Deno.test("resolveConfig() names what is accepted, but hardly meant", async () => {
  const rows: [Layers, string[]][] = [
    [{ env: { URSULA_LONG_POLL_TIMEOUT: '"30"' } }, [
      "URSULA_LONG_POLL_TIMEOUT 30 means 30ms; add the unit, such as 30s",
    ]],
    [{ file: '{"sse_max_age": 60000}' }, [
      "u.json: sse_max_age 60000 means 60000ms; add the unit, such as 60000s",
    ]],
    [{ flags: { "cold-flush-interval-ms": "500", "backup-interval": "0" } }, []],
    [{ flags: { "cors-origin": "https://a,https://*.a" } }, [
      "--cors-origin https://*.a matches no page: name each origin, or use * alone",
    ]],
    [{ flags: { "long-poll-timeout": "30s", "cold-cache-bytes": "2000000" } }, []],
  ];
  for (const [layers, expected] of rows) {
    assert.deepEqual((await resolve(layers)).warnings, expected);
  }
  await assert.rejects(resolve({ env: { URSULA_BACKUP_INTERVAL: "300" } }), {
    message: "URSULA_BACKUP_INTERVAL 300: expected 0, or a duration from 1s to 168h, such as " +
      "500ms, 20s, 5m or 1h; without a unit, 300 means 300ms",
  });
});

Deno.test("resolveConfig() names a key that a file has twice", async () => {
  await assert.rejects(resolve({ file: '{"listen": "a:1",\n "listen": "b:1"}' }), {
    message: 'config file u.json: the key "listen" is there twice, again at line 2 column 2',
  });
});

Deno.test("resolveConfig() names what took the place of an option of the Rust Ursula", async () => {
  const rows: [string, string, RegExp][] = [
    ["storage-backend", "memory", /did you mean .*--raft-memory/],
    ["disk-path", "./data", /did you mean --data-dir\?/],
    ["raft-init-membership-per-group", "on", /did you mean --raft-init-membership\?/],
    ["profile", "default", /did you mean none\?/],
    ["raft-max-uncommitted-bytes-per-group", "1", /; leave it out, nothing replaces it$/],
  ];
  for (const [flag, value, message] of rows) {
    await assert.rejects(resolve({ flags: { [flag]: value } }), message);
  }
  const env = {
    URSULA_HTTP_INFLIGHT_BODY_BYTES: "1",
    URSULA_RAFT_MAX_UNCOMMITTED_BYTES_PER_GROUP: "1",
    URSULA_COMMIT_STALL_MS: "1",
  };
  const { warnings } = await resolve({ env });
  assert.match(warnings[0] ?? "", /--max-body-bytes-in-flight/);
  assert.match(warnings[1] ?? "", /PER_GROUP; nothing replaces it$/);
  assert.match(warnings[2] ?? "", /COMMIT_STALL_MS; see --help$/);
});
