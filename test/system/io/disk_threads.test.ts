/** NodeDisk operations on I/O threads have the same results and errors as their synchronous versions. */
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DescriptorPool } from "../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../engine/io/system/disk_node.ts";
import { alignedBytes } from "../../../native/builtins.ts";
import { loadNative } from "../../../native/native.ts";
import { BatchScan, SCAN_PRODUCE } from "../../../native/scan.ts";
import { batchOf } from "../../support/broker/harness.ts";

const random = (count: number) => crypto.getRandomValues(new Uint8Array(count));

describe.each([undefined, "off"] as const)("a disk that is told to use threads, native build %s", (build) => {
  const native = loadNative(build);
  let descriptors: DescriptorPool;
  let disk: NodeDisk;
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "millrace-threads-"));
    descriptors = new DescriptorPool(3);
    disk = new NodeDisk({ native, descriptors, readOnly: false });
    disk.useThreads(() => 2);
    expect(disk.hasThreads).toBe(native.capabilities.threads);
  });
  afterEach(() => {
    expect(descriptors.pinned).toBe(0);
    disk.closeIdle();
    rmSync(dir, { recursive: true });
  });

  test("writes any number of pieces to more files than it has descriptors or places in its rings", async () => {
    await Promise.all(
      Array.from({ length: 200 }, async (_, index) => {
        const file = disk.file(`${dir}/${index}`);
        const pieces = Array.from({ length: index }, (_, at) => random(at % 7));
        await file.createSoon();
        await file.writeSoon(pieces, 0);
        await file.writeSoon([random(5), random(5)], 2_000);
        await file.truncateSoon(Buffer.concat(pieces).length);
        expect(readFileSync(file.path).equals(Buffer.concat(pieces))).toBe(true);
      }),
    );
    expect(descriptors.count).toBeLessThanOrEqual(3);
  });

  test.skipIf(!native.capabilities.threads)(
    "a long queue of calls is no stall, but a call that is under way is watched",
    async () => {
      using begun = spyOn(disk.pendingSyncs, "begin");
      const calls = Array.from({ length: 1_000 }, async () => disk.statSoon(dir));
      expect(begun.mock.calls.length).toBe(2 * 64);
      expect([disk.pendingSyncs.check(), disk.pendingSyncs.check()]).toEqual([0, 1]);
      await Promise.all(calls);
      expect(disk.pendingSyncs.check()).toBe(0);
    },
  );

  test("makes, describes, renames and removes names", async () => {
    await disk.makeDirectorySoon(`${dir}/ä`);
    await disk.makeDirectorySoon(`${dir}/ä`);
    const file = disk.file(`${dir}/ä/file`);
    await file.createSoon();
    await file.allocateSoon(0, 5_000);
    await disk.setModifiedMsSoon(file.path, 1_234_500);
    await file.renameToSoon(`${dir}/moved`);
    expect(await disk.statSoon(file.path)).toEqual({ sizeBytes: 5_000, isDirectory: false, modifiedMs: 1_234_500 });
    expect(await disk.statSoon(`${dir}/ä/file`)).toBeNull();
    await disk.renameSoon(`${dir}/ä`, `${dir}/b`);
    expect(await disk.statSoon(`${dir}/b`)).toMatchObject({ isDirectory: true });
    await disk.replaceFileLater(`${dir}/b/note`, Buffer.from("text"));
    expect(readFileSync(`${dir}/b/note`, "utf8")).toBe("text");
    await file.removeSoon();
    expect(readdirSync(dir, { recursive: true }).sort()).toEqual(["b", "b/note"]);
    expect((await disk.freeBytesSoon(dir)) / disk.freeBytes(dir)).toBeCloseTo(1, 0);
  });

  test("names its faults", async () => {
    writeFileSync(`${dir}/there`, "");
    const codeOf = async (call: () => unknown) =>
      Promise.resolve()
        .then(call)
        .then(
          () => "none",
          (fault) => fault.systemCode,
        );
    expect(await codeOf(() => disk.file(`${dir}/there`).createSoon())).toBe("EEXIST");
    expect(await codeOf(() => disk.makeDirectorySoon(`${dir}/there`))).toBe("EEXIST");
    expect(await codeOf(() => disk.file(`${dir}/absent`).writeSoon([random(1)], 0))).toBe("ENOENT");
    expect(await codeOf(() => disk.file("/dev/full").writeSoon([random(1)], 0))).toBe("ENOSPC");
    expect(disk.fault).toBeNull();
  });

  test("a file can be synced and read while it gets another name", async () => {
    writeFileSync(`${dir}/old`, "bytes");
    const file = disk.file(`${dir}/old`);
    await Promise.all([file.renameToSoon(`${dir}/new`), file.sync(), file.warm(0, 5)]);
    expect(file.read(new Uint8Array(9), 0, 9, 0)).toBe(5);
  });

  // O_DIRECT rejects the unaligned buffer, so that write goes through the page cache.
  test.each([0, 3])("writes pages durably that lie %d bytes off a page boundary, with zeros behind", async (off) => {
    const pages = alignedBytes(3 * 4096, 4096).subarray(off, off + 2 * 4096);
    pages.set(random(pages.length));
    const file = disk.file(`${dir}/journal`);
    await file.createSoon();
    await file.writeDurably({ pages, position: 4096, zeroBytes: 4096 });
    expect(statSync(file.path).size).toBe(4 * 4096);
    expect(readFileSync(file.path).equals(Buffer.concat([Buffer.alloc(4096), pages, Buffer.alloc(4096)]))).toBe(true);
  });

  test.skipIf(!native.capabilities.threads).each([false, true])(
    "checks the batches of a request in one job; damaged: %p",
    async (isDamaged) => {
      await disk.statSoon(dir);
      const batch = batchOf(Array.from({ length: 100 }, () => ({ value: random(1_000) })));
      if (isDamaged) batch[50_000]! ^= 1;
      const pieces = [batch.subarray(0, 70), batch.subarray(70)];
      const batches = [pieces, [], [batchOf([{ value: random(10) }])], [new Uint8Array(0), batch.subarray(0, 500)]];
      for (const [origin, flags] of [
        ["produced", SCAN_PRODUCE],
        ["replicated", 0],
      ] as const) {
        const scanned = (await disk.scanner!.scan(batches, origin))!;
        const resultsOf = (scanInto: (scan: BatchScan, at: number) => number) =>
          batches.map((_, at) => {
            const scan = new BatchScan();
            const reason = scanInto(scan, at);
            return { reason, scan: at === 0 || reason === 0 ? scan : null };
          });
        const expected = resultsOf((scan, at) => native.scanBatch(batches[at]!, scan, flags));
        expect(expected.map(({ reason }) => reason === 0)).toEqual([!isDamaged, false, true, false]);
        expect(resultsOf((scan, at) => scanned[at]!.readInto(scan))).toEqual(expected);
      }
    },
  );
});
