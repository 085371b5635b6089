/** Rounds and stepped writeback on this machine's disk. Power cuts: volume_power_cut.check.ts. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import { native, nodeDisk } from "../../support/log_harness.ts";
import { VOLUMES } from "../../support/simulated/volumes.ts";

const KIB = 1024;
const threads = native.ioThreads()!;
const withThreads = test.skipIf(threads === null);
const faultOf = (work: Promise<void>) => work.catch((fault: unknown) => fault);
let dir: string;
beforeEach(() => void (dir = mkdtempSync(`${tmpdir()}/millrace-round-`)));
afterEach(() => rmSync(dir, { recursive: true }));

function written(count: number, bytes: number, estimate = VOLUMES.near) {
  const disk = nodeDisk();
  Object.defineProperty(disk.volume, "estimate", { value: estimate });
  const files = Array.from({ length: count }, (_, index) => disk.file(`${dir}/${index}`));
  for (const file of files) {
    file.create();
    file.write([new Uint8Array(bytes)], 0);
  }
  return { disk, files, [Symbol.dispose]: () => files.forEach((file) => file.close()) };
}

withThreads("open files share one job, and one that is not open gets its own fsync", async () => {
  using world = written(3, 10 * KIB);
  const unopened = world.disk.file(`${dir}/0`);
  using together = spyOn(threads, "syncTogether");
  using alone = spyOn(threads, "sync");
  await world.disk.syncTogether([...world.files, unopened]);
  unopened.close();
  expect([together.mock.calls.map(([fds]) => fds.length), alone.mock.calls.length]).toEqual([[3], 1]);
  expect(world.disk.pendingSyncs).toMatchObject({ pendingCount: 0, syncedBytes: 3 * 14 * KIB });
});

test("a round whose logs have all been deleted has nothing to do", async () => {
  expect(await nodeDisk().syncTogether([])).toBeUndefined();
});

test("a round with a file that cannot be fsynced fails, and latches the disk", async () => {
  using world = written(2, KIB);
  const refusing = world.disk.file("/dev/null");
  refusing.write([new Uint8Array(1)], 0);
  expect(await faultOf(world.disk.syncTogether([...world.files, refusing]))).toBeInstanceOf(DiskFault);
  refusing.close();
  expect(world.disk.fault).not.toBeNull();
});

withThreads("a distant volume that is full gets dirty pages in small steps, and a near one none", async () => {
  using steps = spyOn(threads, "writeBack");
  {
    using near = written(1, 600 * KIB);
    await near.files[0]!.writeBack(0);
    near.files[0]!.remove();
  }
  using world = written(1, 600 * KIB, VOLUMES["distant and full"]);
  await world.files[0]!.writeBack(601 * KIB);
  expect(steps).not.toHaveBeenCalled();
  await world.files[0]!.writeBack(0);
  expect(steps.mock.calls.map(([, at, bytes]) => [at / KIB, bytes / KIB])).toEqual([
    [0, 256],
    [256, 256],
    [512, 88],
  ]);
});

withThreads("a step that fails latches the disk, because the next fsync would not report it", async () => {
  using _ = spyOn(threads, "writeBack").mockImplementation((_fd, _at, _bytes, done) => done(-constants.errno.EIO, 1));
  using world = written(1, 600 * KIB, VOLUMES.distant);
  expect(await faultOf(world.files[0]!.writeBack(0))).toBeInstanceOf(DiskFault);
  expect(await faultOf(world.files[0]!.sync())).toBe(world.disk.fault!);
});
