/**
 * A file system on a simulated cloud volume, whose limits can change while it is mounted.
 *
 *   memory of volume_server.c > a FUSE file > a loop device > ext4 or XFS
 */
import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { buildProgram } from "../../../bench/load/native_build.ts";
import { mustRunNow, unmount, whyNoLoopDevices } from "./block_device.ts";
import { Program, hasProgram, mustRun } from "./process.ts";

const SECTOR_BYTES = 512;
const RESPONSE_MS_MAX = 120_000;

/** ext4 would otherwise zero its inode tables in the background, out of the volume's budget. */
const MKFS_FLAGS = {
  ext4: ["-m", "0", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0"],
  xfs: ["-K"],
} as const;
export type FileSystem = keyof typeof MKFS_FLAGS;

/** Below /sys/block/DEVICE, in the order in which they are set. */
const DEVICE_SETTINGS = {
  "queue/write_cache": "write through",
  "queue/scheduler": "none",
  "queue/max_sectors_kb": "256",
  "queue/nr_requests": "32",
  // With few dirty pages, a program that never fsyncs shows its sustained rate within a second.
  "bdi/strict_limit": "1",
  "bdi/max_bytes": String(64 << 20),
};

export interface VolumeLimits {
  readonly latencyMs: number;
  readonly bytesPerSecond: number;
  readonly requestsPerSecond: number;
}

/** Totals at the device. */
export interface VolumeCounters {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly requests: number;
}

/** Why this machine cannot do it, or null. */
export function whyNoCloudVolumes(fileSystem: FileSystem): string | null {
  const missing = [`mkfs.${fileSystem}`, "cc"].find((program) => !hasProgram(program));
  if (missing !== undefined) return `no ${missing} on this machine`;
  if (!existsSync("/dev/fuse")) return "no /dev/fuse on this machine";
  return whyNoLoopDevices();
}

export class CloudVolume {
  readonly mountPoint: string;
  readonly #root = mkdtempSync(join(tmpdir(), "millrace-cloud-"));
  readonly #file = join(this.#root, "file");
  readonly #server: Program;
  /** What `remove` does, from last to first. */
  readonly #undo: (() => void)[] = [];
  readonly #removeAtExit = (): void => this.remove();
  #sysfs = "";
  #device = "";
  #commands = 0;

  /** It takes its whole size in memory, and has no limits yet. XFS needs 300 MiB. */
  static async make(fileSystem: FileSystem, mib: number): Promise<CloudVolume> {
    const reason = whyNoCloudVolumes(fileSystem);
    if (reason !== null) throw new Error(`cannot simulate a volume: ${reason}`);
    const volume = new CloudVolume(mib);
    try {
      await volume.#mount(fileSystem);
    } catch (error) {
      volume.remove();
      throw error;
    }
    return volume;
  }

  private constructor(mib: number) {
    this.mountPoint = join(this.#root, "mount");
    mkdirSync(this.mountPoint);
    writeFileSync(this.#file, "");
    this.#server = Program.start([buildProgram("volume_server"), this.#file, String(mib)], { stdin: "pipe" });
    this.#undo.push(() => {
      this.#server.signal("SIGKILL");
      // This fails if the server did not get as far as mounting.
      Bun.spawnSync(["umount", "--lazy", this.#file]);
      rmSync(this.#root, { recursive: true });
    });
    // Before the handler that kills all programs, because unmounting needs the server.
    process.prependListener("exit", this.#removeAtExit);
  }

  /** Until then, a write to a new part of the volume can take longer than its limits say. */
  async untilTouched(): Promise<void> {
    await this.#server.waitFor(/^touched/m, RESPONSE_MS_MAX);
  }

  /** Requests that have already arrived keep their times. */
  async limit({ bytesPerSecond, latencyMs, requestsPerSecond }: VolumeLimits): Promise<void> {
    await this.#command(`${latencyMs * 1_000} ${bytesPerSecond} ${requestsPerSecond}`);
  }

  /** It then takes twice the memory, and each write costs another copy. */
  async allowPowerCuts(): Promise<void> {
    await this.#command("power cuts");
  }

  /** Copies the device, with a random half of the requests in flight. Resolves to their number. */
  cutPower(): Promise<number> {
    return this.#command("cut");
  }

  /** Goes on with the copy. Nothing may run on the mount. */
  async switchOn(): Promise<void> {
    unmount(this.mountPoint);
    // A copy of the mount in another namespace would keep the page cache alive. It goes with its directory.
    rmdirSync(this.mountPoint);
    mkdirSync(this.mountPoint);
    // This fails while any file system has the device.
    closeSync(openSync(this.#device, constants.O_RDONLY | constants.O_EXCL));
    await this.#command("restore");
    await mustRun(["blockdev", "--flushbufs", this.#device]);
    await mustRun(["mount", "-o", "noatime", this.#device, this.mountPoint]);
  }

  async #command(line: string): Promise<number> {
    const response = new RegExp(`^done ${++this.#commands} with (\\d+) in flight\n`, "m");
    this.#server.write(`${line}\n`);
    return Number((await this.#server.waitFor(response, RESPONSE_MS_MAX))[1]);
  }

  counters(): VolumeCounters {
    const fields = readFileSync(join(this.#sysfs, "stat"), "latin1").trim().split(/\s+/).map(Number);
    const [reads = 0, , sectorsRead = 0, , writes = 0, , sectorsWritten = 0] = fields;
    return {
      bytesRead: sectorsRead * SECTOR_BYTES,
      bytesWritten: sectorsWritten * SECTOR_BYTES,
      requests: reads + writes,
    };
  }

  /** End the programs that use it first. Tests must call this, because they end without exit handlers. */
  remove(): void {
    process.off("exit", this.#removeAtExit);
    for (const step of this.#undo.splice(0).toReversed()) step();
  }

  async #mount(fileSystem: FileSystem): Promise<void> {
    await this.#server.waitFor(/^ready/m, RESPONSE_MS_MAX);
    const device = (await mustRun(["losetup", "--find", "--show", "--direct-io=on", this.#file])).stdout.trim();
    this.#undo.push(() => mustRunNow("losetup", "--detach", device));
    this.#device = device;
    this.#sysfs = join("/sys/block", basename(device));
    for (const [name, value] of Object.entries(DEVICE_SETTINGS)) this.#configure(name, value);
    await mustRun([`mkfs.${fileSystem}`, "-q", ...MKFS_FLAGS[fileSystem], device]);
    await mustRun(["mount", "-o", "noatime", device, this.mountPoint]);
    this.#undo.push(() => unmount(this.mountPoint));
  }

  /** A loop device keeps its settings for its next user, so they are restored. */
  #configure(name: string, value: string): void {
    // The limit in bytes is stored as a ratio, and only that reads back exactly.
    const saved = join(this.#sysfs, name.replace("max_bytes", "max_ratio"));
    const text = readFileSync(saved, "latin1").trim();
    // The scheduler in use is the one in brackets.
    const before = /\[(.*)\]/.exec(text)?.[1] ?? text;
    writeFileSync(join(this.#sysfs, name), value);
    this.#undo.push(() => writeFileSync(saved, before));
  }
}
