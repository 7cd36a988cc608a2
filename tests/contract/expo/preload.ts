/**
 * Gives a Node process the globals of an Expo app. `URSULA_TEST_APP_GLOBALS` is the bundle of
 * `metro.js`, and `URSULA_TEST_APP_FETCH=react-native` selects React Native's own `fetch`.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import process from "node:process";
import { runInThisContext } from "node:vm";
import { NATIVE_MODULES } from "./native.ts";

/** Node's globals that Hermes lacks. The bundle defines some of them again. */
const MISSING = [
  ...["AbortController", "AbortSignal", "Blob", "BroadcastChannel", "Buffer", "crypto"],
  ...["DOMException", "fetch", "File", "FormData", "Headers", "navigator", "process"],
  ...["ReadableStream", "Request", "Response", "structuredClone"],
  ...["TextDecoderStream", "TextEncoderStream", "URL", "URLSearchParams"],
];

const { URSULA_TEST_APP_GLOBALS: filename = "", URSULA_TEST_APP_FETCH: fetchName } = process.env;

for (const name of MISSING) Reflect.deleteProperty(globalThis, name);
Object.assign(globalThis, {
  process: { env: {} },
  RN$Bridgeless: true,
  nativeModuleProxy: NATIVE_MODULES,
  __turboModuleProxy: (name: string) => NATIVE_MODULES[name],
});
runInThisContext(readFileSync(filename, "utf8"), { filename });
const { reactNativeFetch } = Object(globalThis);
if (fetch === reactNativeFetch) throw new Error("the bundle lacks Expo's globals");
if (fetchName === "react-native") globalThis.fetch = reactNativeFetch;
