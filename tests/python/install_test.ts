/** Installs the Python package as its page says, outside the checkout. */

import assert from "node:assert/strict";
import { start } from "../http/client.ts";
import { isLong } from "../long.ts";
import { PACKAGE, pythonTest, run } from "./environment.ts";

const PROGRAM = `
import sys, ursula
from importlib.resources import files
stream = ursula.Ursula(sys.argv[1]).stream(sys.argv[2])
stream.create()
stream.append("tea")
print(*stream.read(live=False), files("ursula").joinpath("py.typed").is_file(), ursula.__file__)
`;

pythonTest(
  "the Python package installs from a wheel, and in the long run from git",
  async (python) => {
    await using resources = new AsyncDisposableStack();
    const cwd = resources.adopt(
      await Deno.realPath(await Deno.makeTempDir()),
      (path) => Deno.remove(path, { recursive: true }),
    );
    const server = resources.use(await start({ memory: true, args: ["--core-count", "1"] }));
    const outside = (...command: string[]) => run(command, { cwd, env: { PYTHONPATH: "" } });

    // A copy, so that changes count before they are committed.
    await Deno.mkdir(`${cwd}/ursula`);
    await outside("cp", "-R", PACKAGE, "ursula/python");
    const git = [
      "git",
      "-C",
      "ursula",
      "-c",
      "user.name=Test",
      "-c",
      "user.email=test@example.com",
    ];
    await outside(...git, "init", "--quiet");
    await outside(...git, "add", ".");
    await outside(...git, "commit", "--quiet", "--no-gpg-sign", "--message", "test");
    const pip = [python, "-m", "pip", "--quiet"];
    await outside(...pip, "wheel", "--no-deps", "--no-build-isolation", "./ursula/python");
    const wheel = Array.from(Deno.readDirSync(cwd)).find(({ name }) => name.endsWith(".whl"));

    // It has no other packages than those that pip finds necessary.
    await outside("python3", "-m", "venv", "--without-pip", "app");
    const app = `${cwd}/app/bin/python`;
    await outside(...pip, "--python", app, "install", "--no-compile", `./${wheel?.name}`);
    const fromWheel = await outside(app, "-c", PROGRAM, server.url, "shop/wheel");
    assert.ok(fromWheel.startsWith(`tea True ${cwd}/app/`), fromWheel);

    if (!isLong) return;
    const url = `git+file://${cwd}/ursula#subdirectory=python`;
    await outside(...pip, "install", "--no-compile", "--no-deps", "--target", "git", url);
    const env = { PYTHONPATH: `${cwd}/git` };
    const fromGit = await run([app, "-c", PROGRAM, server.url, "shop/git"], { cwd, env });
    assert.ok(fromGit.startsWith(`tea True ${cwd}/git/`), fromGit);
  },
);
