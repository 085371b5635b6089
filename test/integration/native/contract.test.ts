/**
 * One contract, run by every build of the native surface: the C shim built by the system's compiler, the
 * same sources built by TinyCC, and TypeScript over node:fs.
 */
import { describe, expect, test } from "bun:test";
import { BUILDS } from "../../support/native/builds.ts";
import { bytesContract } from "./contract_bytes.ts";
import { filesContract } from "./contract_files.ts";
import { socketsContract } from "./contract_sockets.ts";
import { syncsContract } from "./contract_syncs.ts";

for (const { name, native, missing } of BUILDS) {
  describe(`native build ${name}`, () => {
    if (native === null) {
      test.skip(`cannot be had here: ${missing}`, () => {});
      return;
    }
    test("tells what it is", () => {
      expect(native.build).toBe(name);
      expect(native.capabilities.crc).toMatch(/^(folding|mixed|instruction|table|javascript)$/);
    });
    filesContract(native);
    syncsContract(native);
    socketsContract(native);
    bytesContract(native);
  });
}

test.skipIf(process.platform !== "linux" || process.arch !== "x64")("TinyCC compiles the shim, so that its tests are not skipped", () => {
  expect(BUILDS.find(({ name }) => name === "tcc")!.missing).toBe("");
});
