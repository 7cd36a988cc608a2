import assert from "node:assert/strict";
import { queryBootId } from "./boot_id.ts";

Deno.test("queryBootId() takes the id from the output of sysctl or reg.exe", () => {
  const uuid = "0F6A4C1E-7B52-4D3A-9E18-2C5D8B7A6F41";
  assert.equal(queryBootId("darwin", () => `${uuid}\n`), uuid);
  const value = "\r\nHKEY_LOCAL_MACHINE\\SYSTEM\r\n    BootId    REG_DWORD    0x2a\r\n\r\n";
  assert.equal(queryBootId("win32", () => value), "0x2a");
});

Deno.test("queryBootId() is empty where the program doesn't exist", () => {
  assert.equal(queryBootId(Deno.build.os === "darwin" ? "win32" : "darwin"), "");
  assert.equal(queryBootId("linux", () => assert.fail("no program is needed")), "");
});
