import assert from "node:assert/strict";
import { parseManifest } from "../manifest.ts";
import { fillIn } from "./restart.ts";

const address = (host: string, httpUrl = "http://10.0.0.2:4437") => ({
  id: 2,
  host,
  httpUrl,
  adminUrl: "",
});

Deno.test("fillIn() replaces placeholders, and keeps other braces", () => {
  assert.equal(
    fillIn(
      "ssh {host} 'systemctl restart ursula@{node_id}' # {http_url} ${A} {b}",
      2,
      address("b"),
    ),
    "ssh b 'systemctl restart ursula@2' # http://10.0.0.2:4437 ${A} {b}",
  );
});

Deno.test("fillIn() quotes text for the shell if necessary", () => {
  assert.equal(fillIn("a {host}", 2, address("[::1]")), "a '[::1]'");
  assert.equal(fillIn("a {host}", 2, address("x'; rm y")), `a 'x'\\''; rm y'`);
});

/** Fills in a command for node 2 of a manifest, which has these additional fields. */
function filled(command: string, fields: Record<string, unknown>): string {
  const nodes = [{ id: 2, http_url: "http://b:4437", ...fields }];
  const [node] = parseManifest(JSON.stringify({ nodes }), "m").nodes;
  assert.ok(node);
  return fillIn(command, 2, node);
}

Deno.test("fillIn() takes {name} and {instance_id} from the manifest", () => {
  const command = "a {name} {instance_id} {name}{node_id}";
  assert.equal(filled(command, { name: "two", instance_id: "i-2" }), "a two i-2 two2");
  assert.equal(filled(command, { name: "n 2", instance_id: 7 }), "a 'n 2' 7 'n 2'2");
});

Deno.test("fillIn() uses the id for a node without a name", () => {
  for (const name of [undefined, null]) assert.equal(filled("a {name}", { name }), "a 2");
});

Deno.test("fillIn() refuses a placeholder without a value, but only if it is used", () => {
  for (const instance_id of [undefined, null, "", {}]) {
    assert.throws(() => filled("a {instance_id}", { instance_id }), /node 2 has no instance_id/);
    assert.equal(filled("a ${instance_id}", { instance_id }), "a ${instance_id}");
  }
  assert.throws(() => filled("a {name}", { name: "" }), /node 2 has no name/);
});

Deno.test("fillIn() leaves the braces of the shell and of other programs alone", () => {
  const commands = [
    "echo ${name} ${instance_id} ${HOME} ${name:-x}",
    "awk '{print $1}'",
    "docker ps --format '{{.Names}}'",
    `curl -d '{"name":{"instance_id":1}}'`,
    "echo {a,b} {name,host} {} { name } {constructor} {admin_port}",
  ];
  for (const command of commands) {
    assert.equal(filled(command, { name: "two", instance_id: "i-2" }), command);
  }
});

Deno.test("fillIn() replaces {node_id} after a $ too, which selects an argument of the shell", () => {
  assert.equal(filled("set -- a b c; ssh ${node_id}", {}), "set -- a b c; ssh $2");
});

Deno.test("fillIn() doesn't look for placeholders in values", () => {
  const fields = { name: "{instance_id}$&", instance_id: "{name}{host}" };
  assert.equal(filled("{name} {instance_id}", fields), "'{instance_id}$&' '{name}{host}'");
});

Deno.test("fillIn() uses double quotes for cmd.exe, and refuses what they don't protect", () => {
  const forCmd = (host: string) => fillIn("{host}", 2, address(host), true);
  assert.equal(forCmd("node-2"), "node-2");
  assert.equal(forCmd("a & b's"), `"a & b's"`);
  for (const host of ['a" & b', "%PATH%", "a\nb", "a b\\"]) {
    assert.throws(() => forCmd(host), /can't be quoted/);
  }
});
