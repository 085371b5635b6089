/** What differs on macOS and on its shared folders, with the system's answers replaced. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram } from "../../support/programs/process.ts";
import { importing, outputOf } from "../../support/programs/script.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-macos-"));
afterAll(() => rmSync(root, { recursive: true }));

const required = (names: string, path: string) =>
  `const { ${names} } = require(${JSON.stringify(join(import.meta.dir, "../../..", path))});`;

/** Runs a script as on macOS, where F_FULLFSYNC fails with `code` unless that is null. `flushes` counts the calls. */
function onMacos(code: string | null, script: string): Promise<string> {
  return outputOf(
    `const dir = ${JSON.stringify(mkdtempSync(join(root, "dir-")))};
    ${required("foreignCalls", "native/runtime.ts")}
    Object.defineProperty(process, "platform", { value: "darwin" });
    const errno = require("node:os").constants.errno[${JSON.stringify(code)}];
    let flushes = 0;
    const fcntl = (fd, command) => (command === 51 && flushes++, errno === undefined ? 0 : -1);
    Object.assign(foreignCalls, { open: () => ({ fcntl, __error: () => 0 }), readInt32: () => errno });
    ${required("systemDisk", "engine/io/system/disk_system.ts")}
    const disk = systemDisk({ readOnly: false });
    const file = disk.file(dir + "/file");
    file.create();
    ${script}`,
    ["env", "MILLRACE_NATIVE=off"],
  );
}

test("every kind of fsync flushes the drive's cache before it ends", async () => {
  const script = `
    ${required("FolderStore", "engine/io/objects/folder_store.ts")}
    const bytes = new Uint8Array(4096);
    const counts = [];
    for (const work of [
      () => file.syncNow(), () => file.sync(), () => file.writeDurably({ pages: bytes, zeroBytes: 0, position: 0 }),
      () => disk.syncDirectory(dir), () => disk.syncDirectoryLater(dir),
      () => disk.replaceFile(dir + "/note", bytes), () => disk.replaceFileLater(dir + "/note", bytes),
      () => new FolderStore(dir, { uuid: () => "id" }).put("object", { sizeBytes: 4096, read: async () => bytes }),
    ]) flushes = 0, await work(), counts.push(flushes);
    console.log(counts.join());`;
  expect(await onMacos(null, script)).toBe("1,1,1,1,1,2,2,3");
});

test.each([
  [null, "undefined true"],
  ["ENOTSUP", "undefined false"],
  ["EIO", "EIO false"],
])("F_FULLFSYNC with the error %p gives the fault and the promise %p", async (code, expected) => {
  const script = `
    ${required("survivesPowerLoss", "engine/io/system/power_loss.ts")}
    await file.sync().catch(() => {});
    console.log(disk.fault?.systemCode, survivesPowerLoss(dir));`;
  expect(await onMacos(code, script)).toBe(expected);
});

test.skipIf(!hasProgram("strace"))("space is counted in f_frsize, also on a thread", async () => {
  // The start of a struct statfs: type, f_bsize, f_blocks, f_bfree, f_bavail, four other words, and f_frsize.
  const statfs = Buffer.from(BigInt64Array.from([0, 1 << 20, 100, 20, 10, 0, 0, 0, 0, 4096], BigInt).buffer);
  const script = `
    ${importing("systemDisk", "engine/io/system/disk_system.ts")}
    const [disk, dir] = [systemDisk({ readOnly: false }), ${JSON.stringify(root)}];
    disk.useThreads(() => 1);
    console.log([disk.totalBytes(dir), disk.freeBytes(dir), await disk.freeBytesSoon(dir)].join());`;
  const inject = `inject=statfs:poke_exit=@arg2=${statfs.toString("hex")}`;
  const strace = ["strace", "-f", "-o", "/dev/null", "-e", "trace=statfs", "-e", inject];
  expect(await outputOf(script, strace)).toBe("409600,40960,40960");
});
