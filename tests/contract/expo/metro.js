/**
 * Bundles the JavaScript with which React Native and Expo define their globals.
 *
 * Usage: node metro.js INSTALLATION OUTPUT_FOLDER
 *
 * @module
 */

import { realpathSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import process from "node:process";

const [installation, folder] = process.argv.slice(2).map((path) => realpathSync(path));
const require = createRequire(join(installation, "package.json"));

/** Defines `DOMException` and `structuredClone`. The package doesn't export it. */
const SET_UP_DOM = "node_modules/react-native/src/private/setup/setUpDOM.js";
/** By its package name, this would be the file for the web, because exports ignore the platform. */
const EXPO_RUNTIME = "node_modules/expo/build/winter/runtime";
/** The parts of an app's start that the client depends on, in their order. */
const ENTRY = `
  require("expo/virtual/streams");
  require(${JSON.stringify(join(installation, SET_UP_DOM))}).default();
  require("react-native/Libraries/Core/setUpXHR");
  require("react-native/Libraries/Core/setUpNavigator");
  require("react-native/Libraries/EventEmitter/RCTDeviceEventEmitter");
  globalThis.reactNativeFetch = fetch;
  require(${JSON.stringify(join(installation, EXPO_RUNTIME))});
`;
/** Modules that would need the rest of an app. */
const REPLACED = {
  "react-native/setup-env": "",
  "react-native/Libraries/Core/InitializeCore": "",
  "expo-modules-core": "exports.requireNativeModule = (name) => __turboModuleProxy(name);",
  "../WebSocket/WebSocket": "",
};

function write(name, code) {
  const path = join(folder, name);
  writeFileSync(path, code);
  return path;
}

const entry = write("entry.js", ENTRY);
const replacements = new Map(
  Object.entries(REPLACED).map(([name, code], at) => [name, write(`replaced_${at}.js`, code)]),
);
const defaults = require("expo/metro-config").getDefaultConfig(installation);
const config = {
  ...defaults,
  cacheStores: [],
  maxWorkers: 1,
  fileMapCacheDirectory: folder,
  reporter: { update() {} },
  watchFolders: [installation, folder],
  resolver: {
    ...defaults.resolver,
    nodeModulesPaths: [join(installation, "node_modules")],
    useWatchman: false,
    resolveRequest(context, name, platform) {
      const filePath = replacements.get(name);
      if (filePath) return { type: "sourceFile", filePath };
      return context.resolveRequest(context, name, platform);
    },
  },
  serializer: {
    ...defaults.serializer,
    getModulesRunBeforeMainModule: () => [],
    getPolyfills: () => [],
  },
};
const options = { entry, platform: "android", dev: false, minify: false };
const { code } = await require("metro").runBuild(config, options);
write("globals.js", code);
