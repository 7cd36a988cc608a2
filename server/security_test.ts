import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { parseAuthFile } from "../http/auth/mod.ts";
import { type Config, configFromInput } from "../node/config/mod.ts";
import { authFileOf } from "../tests/fixtures/tokens.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { Security } from "./security.ts";

/** Text of an auth file with one token. */
function fileFor(name: string): string {
  return authFileOf({ [name]: { scopes: ["read"], buckets: ["*"] } });
}

Deno.test("shards that start later get the tokens that the others use", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-security-" });
  const authFile = `${folder}/auth.json`;
  await Deno.writeTextFile(authFile, fileFor("first"));
  const lines: string[] = [];
  const { cluster } = configFromInput({}, { cores: 1 });
  const config = { authFile, cluster } as Config; // the only parts that are used
  const security = await Security.open(config, new SimClock(), (_level, line) => {
    lines.push(line);
  });
  const told: (string | undefined)[] = [];
  const use = (name: string) => Deno.writeTextFile(authFile, fileFor(name));
  security.onRenew = ({ auth }) => Promise.resolve(void told.push(auth?.text));
  await use("second");
  await security.reload();
  assert.deepEqual(told, [fileFor("second")]);
  assert.equal(security.setup.auth?.text, fileFor("second"));

  security.onRenew = () => Promise.reject(new Error("a shard refuses it"));
  await use("third");
  await security.reload();
  assert.equal(security.setup.auth?.text, fileFor("second"));
  assert.deepEqual(security.problems, ["a shard refuses it"]);

  await Deno.writeTextFile(authFile, "no auth file");
  await security.reload();
  assert.equal(security.setup.auth?.text, fileFor("second"));
  assert.match(security.problems[0] ?? "", /auth\.json/);

  security.onRenew = () => Promise.resolve();
  await use("third");
  await security.reload();
  assert.equal(security.setup.auth?.text, fileFor("third"));
  assert.deepEqual(security.problems, []);
  security.close();
  await Deno.remove(folder, { recursive: true });
});

Deno.test("a token that an invalid file lacks is revoked once the file has settled", async () => {
  const entry = { scopes: ["read"], buckets: ["*"] };
  const whole = authFileOf({ kept: entry, leaked: entry });
  const clock = new SimClock(), lines: string[] = [];
  let file: string | undefined = whole;
  const { cluster } = configFromInput({}, { cores: 1 });
  const config = { authFile: "auth.json", cluster } as Config; // the only parts that are used
  const security = await Security.open(config, clock, (_level, line) => void lines.push(line), {
    read: () =>
      file === undefined ? Promise.reject(new Error("none")) : Promise.resolve(Buffer.from(file)),
    versionOf: () => Promise.resolve(`${file}`),
  });
  let inUse = whole;
  security.onRenew = ({ auth }) => Promise.resolve(void (inUse = auth?.text ?? ""));
  const namesAfter = async (text: string | undefined, ms: number) => {
    file = text;
    await clock.run(ms);
    return parseAuthFile(inUse).tokens.map(({ name }) => name).join();
  };
  const typo = `${fileFor("kept")}}`;
  assert.equal(await namesAfter(undefined, 5_000), "kept,leaked");
  assert.equal(await namesAfter("", 5_000), "kept,leaked");
  assert.equal(await namesAfter(`${typo}}`, 1_900), "kept,leaked");
  assert.equal(await namesAfter(typo, 1_900), "kept,leaked");
  assert.equal(await namesAfter(typo, 700), "kept");
  assert.equal(await namesAfter(`${whole}}`, 5_000), "kept");
  assert.equal(security.problems.length, 1);
  assert.deepEqual(lines.flatMap((line) => /revoked: (.*)/.exec(line)?.[1] ?? []), ["leaked"]);
  assert.equal(await namesAfter(whole, 600), "kept,leaked");
  assert.deepEqual(security.problems, []);
  security.close();
});
