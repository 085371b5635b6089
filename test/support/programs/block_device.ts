/**
 * File systems on loop devices, whose device can be copied at one instant while they are mounted: the
 * image lies on an XFS of its own, and XFS clones a file atomically. What is in the copy had reached
 * the device; what only the page cache of the upper file system held is not in it.
 *
 *   host file system > outer.img (XFS, reflink) > NAME.img (ext4) > the mount that is under test
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram } from "./process.ts";

const OUTER_SIZE = "6G"; // sparse
const INNER_SIZE = "1G"; // sparse
const UNMOUNT_TRIES = 300;

/** Why this machine cannot do it, or null. */
export function whyNoLoopDevices(): string | null {
  if (process.getuid?.() !== 0) return "loop devices need root";
  for (const program of ["losetup", "mkfs.ext4", "mount", "umount"]) {
    if (!hasProgram(program)) return `no ${program} on this machine`;
  }
  return null;
}

export function whyNoPowerCuts(): string | null {
  return whyNoLoopDevices() ?? (hasProgram("mkfs.xfs") ? null : "no mkfs.xfs on this machine (package xfsprogs)");
}

export function mustRunNow(...command: string[]): void {
  const result = Bun.spawnSync(command);
  if (!result.success) throw new Error(`${command.join(" ")}: ${result.stderr.toString()}`);
}

/** Whoever looks at every mount, as udev and monitors do, may hold it for a moment. */
export function unmount(mountPoint: string): void {
  for (let tries = 1; !Bun.spawnSync(["umount", mountPoint]).success; tries++) {
    if (tries === UNMOUNT_TRIES) mustRunNow("umount", mountPoint); // says why not
    Bun.sleepSync(100);
  }
}

/** One ext4 of a fixed size on a loop device. */
export class LoopFileSystem {
  readonly mountPoint: string;
  readonly #root: string;

  static make(size: string, mountOptions = "", parent = tmpdir()): LoopFileSystem {
    const root = mkdtempSync(join(parent, "millrace-loop-"));
    const image = join(root, "image");
    const mountPoint = join(root, "mount");
    mkdirSync(mountPoint);
    mustRunNow("truncate", "-s", size, image);
    mustRunNow("mkfs.ext4", "-q", "-F", "-m", "0", image);
    mustRunNow("mount", "-o", `loop${mountOptions}`, image, mountPoint);
    return new LoopFileSystem(root, mountPoint);
  }

  private constructor(root: string, mountPoint: string) {
    this.#root = root;
    this.mountPoint = mountPoint;
  }

  /** From now on everything answers EIO, as a disk that died: needs xfs_io. */
  fail(): void {
    mustRunNow("xfs_io", "-x", "-c", "shutdown", this.mountPoint);
  }

  /** Writes to it wait, and so the device of a file system whose image it holds hangs. */
  freeze(): Disposable {
    mustRunNow("fsfreeze", "--freeze", this.mountPoint);
    return { [Symbol.dispose]: () => mustRunNow("fsfreeze", "--unfreeze", this.mountPoint) };
  }

  /** With all that had reached the device. Nothing may run on it. */
  mend(): void {
    unmount(this.mountPoint);
    // Another check's mount namespace can keep the dead file system alive, and the same image would get it again.
    const image = join(this.#root, "image");
    mustRunNow("cp", "--sparse=always", image, `${image}.copy`);
    mustRunNow("mv", `${image}.copy`, image);
    mustRunNow("mount", "-o", "loop", image, this.mountPoint);
  }

  remove(): void {
    mustRunNow("umount", "--lazy", this.mountPoint);
    rmSync(this.#root, { recursive: true });
  }
}

/** The machine whose power is cut: a mounted file system and the images of its device. */
export class PowerCutMachine {
  readonly mountPoint: string;
  readonly #root: string;
  readonly #outer: string;
  #generation = 0;
  #isMounted = false;

  constructor() {
    this.#root = mkdtempSync(join(tmpdir(), "millrace-power-"));
    this.#outer = join(this.#root, "outer");
    this.mountPoint = join(this.#root, "mount");
    mkdirSync(this.#outer);
    mkdirSync(this.mountPoint);
    mustRunNow("truncate", "-s", OUTER_SIZE, join(this.#root, "outer.img"));
    mustRunNow("mkfs.xfs", "-q", "-m", "reflink=1", join(this.#root, "outer.img"));
    mustRunNow("mount", "-o", "loop", join(this.#root, "outer.img"), this.#outer);
    mustRunNow("truncate", "-s", INNER_SIZE, this.#image(0));
    mustRunNow("mkfs.ext4", "-q", "-F", this.#image(0));
    this.#mount();
  }

  /** Copies the device at one instant. Synchronous: the caller decides what had happened before. */
  copyDevice(): void {
    mustRunNow("cp", "--reflink=always", this.#image(this.#generation), this.#image(this.#generation + 1));
  }

  /** Writes to the device wait, and so does `copyDevice`. */
  hang(): Disposable {
    mustRunNow("fsfreeze", "--freeze", this.#outer);
    return { [Symbol.dispose]: () => mustRunNow("fsfreeze", "--unfreeze", this.#outer) };
  }

  /** Goes on with the copy, as a machine that was switched on again. Nothing may run on the mount. */
  switchOn(): void {
    this.#unmount();
    rmSync(this.#image(this.#generation));
    this.#generation++;
    this.#mount();
  }

  /** Also after a failure, when a broker still runs on the mount: lazily. */
  remove(): void {
    if (this.#isMounted) mustRunNow("umount", "--lazy", this.mountPoint);
    mustRunNow("umount", "--lazy", this.#outer);
    rmSync(this.#root, { recursive: true });
  }

  #image(generation: number): string {
    return join(this.#outer, `device-${generation}.img`);
  }

  #mount(): void {
    mustRunNow("mount", "-o", "loop", this.#image(this.#generation), this.mountPoint);
    this.#isMounted = true;
  }

  #unmount(): void {
    unmount(this.mountPoint);
    this.#isMounted = false;
  }
}
