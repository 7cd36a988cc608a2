// Runs a script of the executable, and the scripts that it requires. Each thread begins with this
// function, which only uses globals, because a single executable can't import modules.
(function load(entry) {
  const { process } = globalThis;
  const sea = process.getBuiltinModule("node:sea");
  const { Script } = process.getBuiltinModule("node:vm");
  // The executable's own `require` would bypass the hooks of OpenTelemetry.
  const builtIn = process.getBuiltinModule("node:module").createRequire(process.execPath);
  const modules = new Map();

  function run(url) {
    if (modules.has(url)) return modules.get(url).exports;
    const module = { exports: {} };
    modules.set(url, module);
    const cachedData = new Uint8Array(sea.getRawAsset(`${url}.cache`));
    const script = new Script(sea.getAsset(url, "utf8"), { filename: url, cachedData });
    const require = (id) => id.startsWith(".") ? run(new URL(id, url).href) : builtIn(id);
    script.runInThisContext()(module, module.exports, require, { url, main: url === entry });
    return module.exports;
  }
  run(entry);
});
