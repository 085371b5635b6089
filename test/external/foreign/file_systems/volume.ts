/** A file system on a device-mapper device, of which any range of sectors can be made to fail. */
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { mustRun } from "../../../support/programs/process.ts";

export const FILE_SYSTEMS = {
  ext4: { magic: 0xef53, mkfsFlags: ["-b", "4096", "-m", "0"] },
  xfs: { magic: 0x58465342, mkfsFlags: [] },
  btrfs: { magic: 0x9123683e, mkfsFlags: [] },
} as const;
export type FileSystemType = keyof typeof FILE_SYSTEMS;

const SECTOR_BYTES = 512;
/** XFS needs 300 MiB. */
const SECTORS = (400 << 20) / SECTOR_BYTES;
/**
 * A real device reports an error some time after the request. If the error comes while the request is still being
 * submitted, ext4 in Linux 6.12 marks the extent as written all the same, and a plain rewrite of its pages succeeds.
 */
const ERROR_DELAY_MS = 200;
/** A line of `filefrag -v`: number, range in the file, range on the device, length, and flags. */
const UNWRITTEN_EXTENT = /^ *\d+: *\d+\.\. *\d+: *(\d+)\.\. *\d+: *(\d+):.*\bunwritten\b/gm;

interface Sectors {
  readonly start: number;
  readonly count: number;
}

async function unwrittenExtents(path: string): Promise<Sectors[]> {
  const { stdout } = await mustRun(["filefrag", "-v", `-b${SECTOR_BYTES}`, path]);
  return [...stdout.matchAll(UNWRITTEN_EXTENT)].map(([, start, count]) => ({
    start: Number(start),
    count: Number(count),
  }));
}

/** How much of a file has blocks that read as zeros, whatever the device holds there. */
export async function unwrittenBytes(path: string): Promise<number> {
  return (await unwrittenExtents(path)).reduce((sum, { count }) => sum + count * SECTOR_BYTES, 0);
}

export class Volume {
  readonly mountPoint: string;
  readonly #type: FileSystemType;
  readonly #root: string;
  readonly #loop: string;
  readonly #name: string;
  readonly #device: string;
  /** The name of a second device, on which every request fails. */
  readonly #brokenName: string;

  static async make(type: FileSystemType): Promise<Volume> {
    const root = mkdtempSync(join(tmpdir(), "millrace-volume-"));
    const image = join(root, "image");
    writeFileSync(image, "");
    truncateSync(image, SECTORS * SECTOR_BYTES);
    await mustRun([`mkfs.${type}`, "-q", ...FILE_SYSTEMS[type].mkfsFlags, image]);
    const volume = new Volume(type, root, (await mustRun(["losetup", "--find", "--show", image])).stdout.trim());
    await mustRun(["dmsetup", "create", volume.#name], { input: volume.#table([]) });
    await mustRun(["dmsetup", "create", volume.#brokenName], { input: `0 ${SECTORS} error\n` });
    // The guest has no udev.
    await mustRun(["dmsetup", "mknodes"]);
    mkdirSync(volume.mountPoint);
    await volume.#mount();
    return volume;
  }

  private constructor(type: FileSystemType, root: string, loop: string) {
    this.mountPoint = join(root, "mount");
    this.#type = type;
    this.#root = root;
    this.#loop = loop;
    this.#name = basename(root);
    this.#device = `/dev/mapper/${this.#name}`;
    this.#brokenName = `${this.#name}-broken`;
  }

  /** Fails the blocks that a file has preallocated. The file system's own metadata is spared, so it stays writable. */
  async failPreallocated(path: string): Promise<void> {
    const failing: Sectors[] = [];
    for (const { start, count } of await unwrittenExtents(path)) {
      failing.push({ start: await this.#deviceSector(start), count });
    }
    if (failing.length === 0) throw new Error(`${path} has no preallocated blocks`);
    await this.#setFailing(failing);
  }

  failEverything(): Promise<void> {
    return this.#setFailing([{ start: 0, count: SECTORS }]);
  }

  /** The device works again. The mount and its page cache stay as they are. */
  repair(): Promise<void> {
    return this.#setFailing([]);
  }

  /** Leaves only what has reached the device. */
  async remount(): Promise<void> {
    await mustRun(["umount", this.mountPoint]);
    await this.#mount();
  }

  async remove(): Promise<void> {
    await mustRun(["umount", this.mountPoint]);
    await mustRun(["dmsetup", "remove", this.#name, this.#brokenName]);
    await mustRun(["losetup", "--detach", this.#loop]);
    rmSync(this.#root, { recursive: true });
  }

  async #mount(): Promise<void> {
    await mustRun(["mount", "-t", this.#type, this.#device, this.mountPoint]);
  }

  /** btrfs reports extents in an address space of its own. */
  async #deviceSector(reported: number): Promise<number> {
    if (this.#type !== "btrfs") return reported;
    // The mapping is read from the device.
    await mustRun(["sync", "--file-system", this.mountPoint]);
    const { stdout } = await mustRun(["btrfs-map-logical", "-l", String(reported * SECTOR_BYTES), this.#device]);
    return Number(/physical (\d+)/.exec(stdout)![1]) / SECTOR_BYTES;
  }

  async #setFailing(failing: readonly Sectors[]): Promise<void> {
    await mustRun(["dmsetup", "load", this.#name], { input: this.#table(failing) });
    // Without --nolockfs, the file system would first write its dirty pages.
    await mustRun(["dmsetup", "resume", "--nolockfs", this.#name]);
  }

  #table(failing: readonly Sectors[]): string {
    let table = "";
    let at = 0;
    const passUpTo = (end: number): void => {
      if (end > at) table += `${at} ${end - at} linear ${this.#loop} ${at}\n`;
    };
    for (const { start, count } of failing.toSorted((left, right) => left.start - right.start)) {
      passUpTo(start);
      table += `${start} ${count} delay /dev/mapper/${this.#brokenName} ${start} ${ERROR_DELAY_MS}\n`;
      at = start + count;
    }
    passUpTo(SECTORS);
    return table;
  }
}
