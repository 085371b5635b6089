/** NodeDisk with few descriptors, on devices that hang or fail, and on overlayfs. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadNative } from "../../../native/native.ts";
import { LoopFileSystem, whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { Program, hasProgram } from "../../support/programs/process.ts";
import { importing, outputOf } from "../../support/programs/script.ts";

setDefaultTimeout(240_000);
const root = mkdtempSync(join(tmpdir(), "millrace-odd-"));
afterAll(() => rmSync(root, { recursive: true }));
const newDir = () => mkdtempSync(join(root, "dir-"));
const cannotMount = whyNoLoopDevices() !== null || loadNative().build === "off";

const prelude = (dir: string) => `
  import * as fs from "node:fs";
  ${importing("systemDisk", "engine/io/system/disk_system.ts")}
  ${importing("dropCache", "test/support/drop_cache.ts")}
  const dir = ${JSON.stringify(dir)};
  const disk = systemDisk({ readOnly: false });
  const written = (file, bytes) => (file.create(), file.write([new Uint8Array(bytes)], 0), file.syncNow(), file);
`;

test.each([true, false])(
  "a burst of file work stays within the files' share of descriptors; threads: %p",
  async (hasThreads) => {
    expect(
      await outputOf(
        `${prelude(newDir())}
    for (let socket = 0; socket < 48; socket++) fs.openSync("/dev/null");
    if (${hasThreads}) disk.useThreads(() => 2);
    const files = Array.from({ length: 200 }, (_, index) => disk.file(dir + "/" + index));
    for (const work of [
      (file) => file.createSoon(), (file) => file.writeSoon([new Uint8Array(1)], 0), (file) => file.sync(), (file) => file.warm(0, 1),
      () => disk.syncDirectoryLater(dir), (file) => disk.replaceFileLater(file.path + ".note", new Uint8Array(1)),
    ]) await Promise.all(files.map(work));
    console.log(fs.readdirSync(dir).length);
  `,
        ["sh", "-c", 'ulimit -n 160 && exec "$@"', "sh"],
      ),
    ).toBe("400");
  },
);

test.skipIf(cannotMount)("cached reads go on while the device hangs in a commit of its journal", async () => {
  using cleanUp = new DisposableStack();
  const below = cleanUp.adopt(LoopFileSystem.make("64M"), (made) => made.remove());
  const { mountPoint } = cleanUp.adopt(LoopFileSystem.make("32M", ",strictatime", below.mountPoint), (made) =>
    made.remove(),
  );
  const reader = Program.start([
    process.execPath,
    "-e",
    `${prelude(mountPoint)}
    ${importing("alignedBytes", "native/builtins.ts")}
    disk.useThreads(() => 2);
    const files = ["reopened", "reopened by a thread", "created", "created by a thread"].map((name) => disk.file(dir + "/" + name));
    files[0].create(), files[1].create(), disk.closeIdle();
    await files[1].warm(0, 1), files[2].create(), await files[3].createSoon();
    await files[2].writeDurably({ pages: alignedBytes(4096, 4096), zeroBytes: 0, position: 0 });
    for (const file of files) file.write([new Uint8Array(4096)], 0), file.syncNow();
    const inFlight = () => Number(fs.readFileSync("/sys/dev/block/7:" + (fs.statSync(dir).dev & 255) + "/inflight", "utf8").trim().split(/ +/)[1]);
    console.log("ready");
    while (!fs.existsSync(${JSON.stringify(join(root, "frozen"))})) await Bun.sleep(5);
    for (const file of files) fs.chmod(file.path, 0o600, () => fs.fsync(file.borrow(), () => {}));
    while (inFlight() === 0) await Bun.sleep(5);
    const times = () => files.map(({ path }) => fs.statSync(path).atimeMs).join();
    const before = times();
    console.log("read", files.map((file) => file.readCached(new Uint8Array(9), 0, 9, 0) + file.map(1).length).join(), times() === before);
  `,
  ]);
  try {
    await reader.waitFor(/ready/, 100_000);
    using _ = below.freeze();
    writeFileSync(join(root, "frozen"), "");
    expect((await reader.waitFor(/read (.*)\n/, 60_000))[1]).toBe("10,10,10,10 true");
  } finally {
    await Program.killAll();
  }
});

test.skipIf(cannotMount || !hasProgram("setpriv"))(
  "files of another user are opened without O_NOATIME, which is reported once",
  async () => {
    const dir = newDir();
    writeFileSync(join(dir, "file"), "abc");
    chownSync(join(dir, "file"), 12345, 12345);
    expect(
      await outputOf(
        `${prelude(dir)}
    ${importing("onRefusal", "native/refusals.ts")}
    onRefusal((message) => console.log(message.split(":")[0]));
    disk.useThreads(() => 1);
    await disk.file(dir + "/file").warm(0, 3);
    console.log(disk.file(dir + "/file").size());
  `,
        ["setpriv", "--bounding-set=-fowner", "--inh-caps=-fowner"],
      ),
    ).toBe("the system refuses O_NOATIME (EPERM)\n3");
  },
);

/** Prints the distinct results of the index lookups after `damage`, and the disk's fault. */
const lookups = (dir: string, damage: string) =>
  outputOf(`${prelude(dir)}
  ${importing("IndexCache", "engine/storage/segment/index_cache.ts")}
  ${importing("SealedSegment", "engine/storage/segment/sealed_segment.ts")}
  ${importing("SegmentFiles", "engine/storage/segment/segment_files.ts")}
  const files = new SegmentFiles(disk, dir, 0);
  const indexes = [files.offsetIndex, files.timeIndex].map((file) => written(file, 240_000));
  const segment = new SealedSegment({ files, cache: new IndexCache(), nextOffset: 9, sizeBytes: 9, hasTxnIndex: false });
  ${damage}
  const codes = ["positionBefore", "likelyPosition", "offsetBeyond", "offsetBefore", "largestTimestamp"].map((name) => {
    try { return segment[name](5); } catch (error) { return error.systemCode; }
  });
  console.log(...new Set(codes), disk.fault?.systemCode);
`);

test.skipIf(loadNative().build === "off")(
  "an index that is truncated while it is mapped fails its lookups",
  async () => {
    const damage =
      "segment.positionBefore(5), segment.offsetBefore(5); for (const { path } of indexes) fs.truncateSync(path, 200_000);";
    expect(await lookups(newDir(), damage)).toBe("ENODATA undefined");
  },
);

test.skipIf(cannotMount)("an index page that the device cannot read is a disk fault", async () => {
  using cleanUp = new DisposableStack();
  const { mountPoint } = cleanUp.adopt(LoopFileSystem.make("16M", ",noatime"), (made) => made.remove());
  expect(
    await lookups(
      mountPoint,
      `
    for (const file of indexes) dropCache(file, 0, 0);
    const device = Bun.spawnSync(["findmnt", "-no", "SOURCE", dir]).stdout.toString().trim();
    fs.truncateSync(dir + "/../image", 0);
    Bun.spawnSync(["losetup", "--set-capacity", device]);
  `,
    ),
  ).toBe("EIO EIO");
});

test.skipIf(cannotMount)("on overlayfs, cached ranges are told from cold ones", async () => {
  using cleanUp = new DisposableStack();
  const { mountPoint } = cleanUp.adopt(LoopFileSystem.make("32M"), (made) => made.remove());
  for (const name of ["lower", "upper", "work", "overlay"]) mkdirSync(join(mountPoint, name));
  const mount =
    'mount -t overlay overlay -o "lowerdir=$0/lower,upperdir=$0/upper,workdir=$0/work" "$0/overlay" && exec "$@"';
  expect(
    await outputOf(
      `${prelude(join(mountPoint, "overlay"))}
    const file = written(disk.file(dir + "/file"), 8 << 20);
    console.log(file.isResident(70_001, 8_000_000));
    while (file.isResident(70_001, 8_000_000)) dropCache(file, 6 << 20, 0), await Bun.sleep(1);
    console.log(file.isResident(70_001, 5_000_000));
  `,
      ["unshare", "-m", "sh", "-c", mount, mountPoint],
    ),
  ).toBe("true\ntrue");
});
