/** NodeDisk over both kinds of native build and SimulatedDisk under one contract; then what only NodeDisk does. */
import { afterAll, afterEach, beforeEach, describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import {
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WriteFault } from "../../../engine/io/disk.ts";
import {
  DescriptorPool,
  descriptorBudget,
  processDescriptorLimit,
} from "../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../engine/io/system/disk_node.ts";
import { JAVA } from "../../support/programs/java.ts";
import { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import { loadNative } from "../../../native/native.ts";
import type { Native, NativeBuild } from "../../../native/native.ts";
import { diskContract } from "./disk_contract.ts";
import type { DiskUnderTest } from "./disk_contract.ts";

// A machine that is busy with other tests takes its time.
setDefaultTimeout(180_000);

const root = mkdtempSync(join(tmpdir(), "millrace-disk-"));
let count = 0;
afterAll(() => rmSync(root, { recursive: true }));

function nodeDisk(build: NativeBuild | undefined): DiskUnderTest {
  const native = loadNative(build);
  // Three descriptors: everything that holds more than one file at a time goes through eviction.
  const descriptors = new DescriptorPool(3);
  const disk = new NodeDisk({ native, descriptors, readOnly: false });
  const readOnly = new NodeDisk({ native, descriptors, readOnly: true });
  const dir = join(root, String(count++));
  disk.makeDirectory(dir);
  return {
    disk,
    readOnly,
    dir,
    async release() {
      while (disk.pendingSyncs.pendingBytes > 0) await Bun.sleep(1); // a writeback
      expect(descriptors.pinned).toBe(0);
      expect(descriptors.count).toBe(0); // every test closes what it opened
    },
  };
}

diskContract("the best native build", () => nodeDisk(undefined));
diskContract("the portable build", () => nodeDisk("off"));
diskContract("simulated", () => {
  const disk = new SimulatedDisk();
  disk.makeDirectory("/data");
  return {
    disk,
    dir: "/data",
    release: () => expect(disk.borrowed).toBe(0),
  };
});

describe("NodeDisk", () => {
  interface Calls {
    readonly call: string;
    readonly result: number;
  }

  /** The native shim, except that the next calls of some kinds answer something else. */
  function failing(overrides: Partial<Record<keyof Native, (...args: never[]) => unknown>>): Native {
    const real = loadNative();
    return new Proxy(real, {
      get(target, key) {
        const override = overrides[key as keyof Native];
        if (override !== undefined) return override;
        const value: unknown = Reflect.get(target, key);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
  }

  function diskWith(native: Native, limit = 8): { disk: NodeDisk; dir: string; descriptors: DescriptorPool } {
    const descriptors = new DescriptorPool(limit);
    const disk = new NodeDisk({ native, descriptors, readOnly: false });
    const dir = join(root, String(count++));
    disk.makeDirectory(dir);
    return { disk, dir, descriptors };
  }

  function faultOf(action: () => unknown): DiskFault {
    try {
      action();
    } catch (error) {
      expect(error).toBeInstanceOf(DiskFault);
      return error as DiskFault;
    }
    throw new Error("nothing was thrown");
  }

  const bytes = (text: string) => new TextEncoder().encode(text);

  test("the rest of a short write is tried once", () => {
    const real = loadNative();
    const calls: Calls[] = [];
    const results = [-1000, 3]; // the first call writes three bytes, the next goes through
    const native = failing({
      pwritev: (fd: number, pieces: Uint8Array[], position: number) => {
        const isShort = results.pop() === 3;
        const result = isShort
          ? real.pwrite(fd, pieces[0]!, 0, 3, position)
          : real.pwritev(fd, pieces, position);
        calls.push({ call: "pwritev", result });
        return result;
      },
    });
    const { disk, dir } = diskWith(native);
    const file = disk.file(join(dir, "f"));
    file.create();
    file.write([bytes("01234"), bytes("56789")], 0);
    expect(Buffer.from(disk.readAll(file.path)!).toString()).toBe("0123456789");
    expect(calls).toEqual([{ call: "pwritev", result: 3 }, { call: "pwritev", result: 7 }]);
    file.close();
  });

  test.each([
    [[4, -28], "ENOSPC", 4, false],
    [[4, -122], "EDQUOT", 4, false],
    [[-28], "ENOSPC", 0, false],
    [[4, 2], "SHORT_WRITE", 6, false],
    [[0, 0], "SHORT_WRITE", 0, false],
    [[-5], "EIO", 0, true],
    [[4, -5], "EIO", 4, true],
  ])("a write that answers %j fails as %s after %d bytes", (answers, code, written, latches) => {
    const left = [...answers];
    const { disk, dir } = diskWith(failing({ pwritev: () => left.shift()! }));
    const file = disk.file(join(dir, "f"));
    file.create();
    const fault = faultOf(() => file.write([bytes("0123456789")], 0));
    expect(fault).toBeInstanceOf(WriteFault);
    expect([fault.stage, fault.systemCode, (fault as WriteFault).bytesWritten]).toEqual(["write", code, written]);
    expect(disk.fault).toBe(latches ? fault : null);
    file.close();
  });

  test("whatever fails a sync latches, files and directories alike", async () => {
    const { disk, dir } = diskWith(failing({ fdatasync: () => -28 }));
    const file = disk.file(join(dir, "f"));
    file.create();
    expect(faultOf(() => file.syncNow()).systemCode).toBe("ENOSPC");
    expect(disk.fault?.stage).toBe("sync");
    file.close();
    const other = diskWith(failing({ fsync: () => -22 }));
    expect(faultOf(() => other.disk.syncDirectory(other.dir)).systemCode).toBe("EINVAL");
    expect(other.disk.fault?.path).toBe(other.dir);
  });

  test("a sync off the loop that fails latches; those beside it fail, too", async () => {
    const { disk, dir } = diskWith(loadNative());
    // A FIFO opens and cannot be synced: EINVAL, from the real system call.
    const fifo = join(dir, "fifo");
    expect(Bun.spawnSync(["mkfifo", fifo]).exitCode).toBe(0);
    const good = disk.file(join(dir, "good"));
    good.create();
    const pipe = disk.file(fifo);
    const outcomes = await Promise.allSettled([pipe.sync(), pipe.sync(), good.sync()]);
    const faults = outcomes.map((one) => (one.status === "rejected" ? (one.reason as DiskFault) : null));
    expect(faults[0]?.systemCode).toBe("EINVAL");
    expect(disk.fault).toBe(faults.find((fault) => fault !== null) ?? null);
    const late = await good.sync().then(() => null, (error: unknown) => error);
    expect(late).toBe(disk.fault);
    expect(faultOf(() => good.write([bytes("x")], 0))).toBe(disk.fault!);
    pipe.close();
    good.close();
  });

  test.each([[0, null], [-5, "EIO"], [-28, "ENOSPC"]])(
    "a thread of ours that answers %d to a small sync",
    async (answer, code) => {
      const fds: number[] = [];
      const { disk, dir } = diskWith(failing({
        fdatasyncBeside: (fd: number, done: (result: number) => void) => {
          fds.push(fd);
          queueMicrotask(() => done(answer));
          return true;
        },
      }));
      const file = disk.file(join(dir, "f"));
      file.create();
      file.write([new Uint8Array(1 << 20)], 0);
      await file.sync();
      expect(fds).toEqual([]); // the runtime's pool takes large ones
      file.write([bytes("x")], 1 << 20);
      const outcome = await file.sync().then(() => null, (error: DiskFault) => error.systemCode);
      expect(fds.length).toBe(1);
      expect(outcome).toBe(code);
      expect(disk.fault?.systemCode ?? null).toBe(code);
      file.close();
    },
  );

  test("a sync in flight when another fault latches proves nothing", async () => {
    const { disk, dir } = diskWith(loadNative());
    const file = disk.file(join(dir, "f"));
    file.create();
    file.write([bytes("x")], 0);
    const pending = file.sync();
    const fault = new DiskFault("sync", join(dir, "other"), "EIO");
    disk.report(fault);
    expect(await pending.then(() => null, (error: unknown) => error)).toBe(fault);
    file.close();
  });

  test("what somebody else's file lost in a sync of the file system is not our fault", async () => {
    const results = [0, -5, 0];
    const { disk, dir } = diskWith(failing({ syncfsBeside: () => Promise.resolve(results.shift()!) }));
    expect(await disk.syncFileSystem()).toBe(false); // without a lock nobody tells what was lost
    const lock = disk.lock(join(dir, ".lock"))!;
    expect(await disk.syncFileSystem()).toBe(true);
    expect(await disk.syncFileSystem()).toBe(false);
    expect(disk.fault).toBeNull();
    // The kernel told of the page once: it may have been of a file that only the next sync is for.
    expect(await disk.syncFileSystem()).toBe(false);
    lock.release();
  });

  test("a sync of the file system beside one that fails proves nothing, whichever is looked at first", async () => {
    const results = [Bun.sleep(2).then(() => -5), Promise.resolve(0)];
    const { disk, dir } = diskWith(failing({ syncfsBeside: () => results.shift()! }));
    const lock = disk.lock(join(dir, ".lock"))!;
    expect(await Promise.all([disk.syncFileSystem(), disk.syncFileSystem()])).toEqual([false, false]);
    lock.release();
  });

  describe("room behind the end of a file", () => {
    const ROOM_BYTES = 1 << 20;
    const takenBytes = (path: string) => statSync(path).blocks * 512;
    let nowMs = 0;
    let clock: { mockRestore(): void };
    beforeEach(() => {
      clock = spyOn(performance, "now").mockImplementation(() => nowMs);
    });
    afterEach(() => clock.mockRestore());

    test("is blocks of the file system, until it is given back", async () => {
      const native = loadNative();
      if (!native.capabilities.fallocate) return;
      const { disk, dir } = diskWith(native);
      const file = disk.file(join(dir, "f"));
      file.create();
      file.write([new Uint8Array(ROOM_BYTES)], 0);
      expect(file.reserveSoon(ROOM_BYTES, ROOM_BYTES)).toBe("made");
      expect(takenBytes(file.path)).toBeGreaterThanOrEqual(2 * ROOM_BYTES);
      await file.release(ROOM_BYTES);
      expect(takenBytes(file.path)).toBeLessThan(2 * ROOM_BYTES);
      file.close();
    });

    test("is not asked for while the file is on its way to the device", async () => {
      const { disk, dir } = diskWith(loadNative());
      const file = disk.file(join(dir, "f"));
      file.create();
      const long = new Uint8Array(33 << 20);
      file.write([long], 0);
      expect(file.reserveSoon(long.length, ROOM_BYTES)).toBe("later");
      while (file.reserveSoon(long.length, ROOM_BYTES) === "later") await Bun.sleep(1);
      file.close();
    });

    test("is for files that fill it within seconds", () => {
      const { disk, dir } = diskWith(failing({ fallocate: () => 0 }));
      const file = disk.file(join(dir, "f"));
      nowMs = 0;
      file.create();
      nowMs = 1000;
      expect(file.reserveSoon(ROOM_BYTES, 10 * ROOM_BYTES)).toBe("made");
      nowMs = 2000;
      expect(file.reserveSoon(2 * ROOM_BYTES, 11 * ROOM_BYTES)).toBe("none");
      nowMs = 3000;
      expect(file.reserveSoon(3 * ROOM_BYTES, 10 * ROOM_BYTES)).toBe("made");
      file.close();
    });

    test("that is not there is left to others, whole", () => {
      const cuts: number[] = [];
      const { disk, dir } = diskWith(failing({
        fallocate: () => -28,
        ftruncate: (_fd: number, size: number) => cuts.push(size) - 1,
      }));
      const file = disk.file(join(dir, "f"));
      file.create();
      file.write([new Uint8Array(ROOM_BYTES)], 0);
      expect(file.reserveSoon(ROOM_BYTES, ROOM_BYTES)).toBe("none");
      expect(cuts).toEqual([ROOM_BYTES]);
      expect(disk.fault).toBeNull();
      file.close();
    });
  });

  test("replaceFile that cannot write leaves the old file and no temporary one", async () => {
    for (const later of [false, true]) {
      let answer = 0;
      const real = loadNative();
      const native = failing({
        pwritev: (fd: number, pieces: Uint8Array[], position: number) =>
          answer < 0 ? answer : real.pwritev(fd, pieces, position),
      });
      const { disk, dir } = diskWith(native);
      const path = join(dir, "f");
      disk.replaceFile(path, bytes("old"));
      answer = -28;
      if (later) await expect(disk.replaceFileLater(path, bytes("new"))).rejects.toThrow("ENOSPC");
      else expect(faultOf(() => disk.replaceFile(path, bytes("new"))).systemCode).toBe("ENOSPC");
      expect(disk.list(dir)).toEqual(["f"]);
      expect(disk.fault).toBeNull();
      answer = 0;
      disk.replaceFile(path, bytes("new"));
      expect(Buffer.from(disk.readAll(path)!).toString()).toBe("new");
    }
  });

  function openAmong(dir: string, names: string[]): string[] {
    const opened = new Set(readdirSync("/proc/self/fd").flatMap((fd) => {
      try {
        return [readlinkSync(`/proc/self/fd/${fd}`)];
      } catch {
        return []; // the descriptor of this very listing
      }
    }));
    return names.filter((name) => opened.has(join(dir, name)));
  }

  test.each([
    ["covers what was written before it began", 0, ["during", "next"]],
    ["that has failed covers nothing", -5, ["before", "next"]],
  ])("a sync of the file system %s", async (_, result, left) => {
    const { disk, dir } = diskWith(failing({ syncfsBeside: () => Bun.sleep(1).then(() => result) }), 2);
    const lock = disk.lock(join(dir, ".lock"))!;
    const write = (name: string) => {
      const file = disk.file(join(dir, name));
      file.create();
      file.write([bytes("x")], 0);
      return file;
    };
    const before = write("before");
    const syncing = disk.syncFileSystem();
    const during = write("during");
    await syncing;
    before.size(); // the one that was used last, which goes only because it is synced
    const next = write("next");
    expect(openAmong(dir, ["before", "during", "next"])).toEqual(left);
    for (const file of [before, during, next]) file.close();
    lock.release();
  });

  test("evicts the longest unused, spares what is pinned, prefers what is synced", () => {
    const { disk, dir, descriptors } = diskWith(loadNative(), 3);
    const open = (name: string) => {
      const file = disk.file(join(dir, name));
      file.create("keep");
      return file;
    };
    const files = ["a", "b", "c"].map(open);
    expect(descriptors.count).toBe(3);
    files[0]!.write([bytes("x")], 0); // unsynced: spared, though a is the oldest now
    files[1]!.size();
    files[2]!.borrow();
    const later = open("d");
    expect(descriptors.count).toBe(3);
    expect(descriptors.pinned).toBe(1);
    expect(openAmong(dir, ["a", "b", "c", "d"])).toEqual(["a", "c", "d"]);
    files[2]!.giveBack();
    for (const file of [...files, later]) file.close();
    expect(descriptors.count).toBe(0);
  });

  test("more pinned than the limit is possible, and shrinks again", () => {
    const { disk, dir, descriptors } = diskWith(loadNative(), 2);
    const files = ["a", "b", "c", "d"].map((name) => {
      const file = disk.file(join(dir, name));
      file.create();
      file.borrow();
      return file;
    });
    expect(descriptors.count).toBe(4);
    for (const file of files) file.giveBack();
    expect(descriptors.count).toBe(2);
    for (const file of files) file.close();
  });

  test("a lock file that was unlinked on the way is not held", () => {
    let unlinks = 1;
    const real = loadNative();
    const { disk, dir } = diskWith(failing({
      lockFile: (fd: number) => {
        // A clean stop of the owner before, between our open and our lock.
        if (unlinks-- > 0) unlinkSync(join(dir, ".lock"));
        return real.lockFile(fd);
      },
    }));
    const lock = disk.lock(join(dir, ".lock"));
    expect(lock).not.toBeNull();
    expect(disk.list(dir)).toEqual([".lock"]);
    expect(disk.lock(join(dir, ".lock"))).toBeNull(); // it is the named file that is locked
    lock!.unlinkAndRelease();
  });

  test("a clean stop leaves the lock file of the next owner of a replaced directory", () => {
    const { disk, dir } = diskWith(loadNative());
    const path = join(dir, ".lock");
    const former = disk.lock(path)!;
    rmSync(dir, { recursive: true });
    disk.makeDirectory(dir);
    const next = disk.sibling().lock(path)!;
    former.unlinkAndRelease();
    expect(disk.list(dir)).toEqual([".lock"]);
    expect(disk.lock(path)).toBeNull();
    next.unlinkAndRelease();
    former.unlinkAndRelease();
    expect(disk.list(dir)).toEqual([]);
  });

  test("a link to a directory is one", () => {
    const { disk, dir } = diskWith(loadNative());
    disk.makeDirectory(join(dir, "real"));
    symlinkSync(join(dir, "real"), join(dir, "link"));
    expect(disk.listEntries(dir).map((entry) => entry.isDirectory)).toEqual([true, true]);
    expect(disk.realPath(join(dir, "link"))).toBe(join(dir, "real"));
  });

  test("half of the descriptors are for files", () => {
    expect(processDescriptorLimit()).toBeGreaterThan(100);
    expect(descriptorBudget(20_000)).toBe(9_968);
    expect(descriptorBudget(64)).toBe(8);
  });

  test("a process without descriptors goes on with fewer", () => {
    const script = join(import.meta.dir, "out_of_descriptors.ts");
    const dir = join(root, String(count++));
    const run = Bun.spawnSync(["sh", "-c", 'ulimit -n 48 && exec "$0" "$1" "$2"', process.execPath, script, dir]);
    expect(run.stderr.toString()).toBe("");
    expect(JSON.parse(run.stdout.toString())).toEqual({
      files: 200, intact: true, lowered: true, fault: null, allPinned: "EMFILE",
    });
  });
});

/** With a Java at hand, its locks and ours must exclude each other: Kafka's is `FileChannel.tryLock`. */
describe.skipIf(Bun.which("javac") === null)("the lock and Java's", () => {
  const probe = join(import.meta.dir, "LockProbe.java");

  async function javaLocks(path: string): Promise<{ says: string; end(): Promise<void> }> {
    const child = Bun.spawn([...JAVA, probe, path], { stdin: "pipe", stdout: "pipe", stderr: "inherit" });
    const reader = child.stdout.getReader();
    let says = "";
    while (!says.endsWith("\n")) {
      const { value, done } = await reader.read();
      if (done) break;
      says += new TextDecoder().decode(value);
    }
    return {
      says: says.trim(),
      async end() {
        child.stdin.end();
        await child.exited;
      },
    };
  }

  test.each([loadNative().build, "off"] as const)("exclude each other, both ways: build %s", async (build) => {
    const { disk, dir } = nodeDisk(build);
    const path = join(dir, ".lock");
    const lock = disk.lock(path);
    const refused = await javaLocks(path);
    expect(refused.says).toBe("refused");
    await refused.end();
    lock!.release();
    const held = await javaLocks(path);
    expect(held.says).toBe("held");
    expect(disk.lock(path)).toBeNull();
    await held.end();
    const again = disk.lock(path);
    expect(again).not.toBeNull();
    again!.unlinkAndRelease();
  }, 180_000);
});
