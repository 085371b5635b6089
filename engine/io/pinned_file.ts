import { closeSync, fstatSync, openSync, readSync, statSync } from "node:fs";
import type { BigIntStats } from "node:fs";
import { FaultLatch, codeOf } from "./disk_fault.ts";
import type { FileTail } from "./file_tail.ts";

export interface FileFacts {
  /** Stable across renames and hard links, but different for a file that replaces this one. */
  readonly identity: string;
  readonly sizeBytes: number;
  readonly modifiedMs: number;
}

const FAULTS = new FaultLatch(true);

/** Null: there is no such file. Throws DiskFault. */
export function factsOf(path: string): FileFacts | null {
  const stats = FAULTS.run("stat", path, () => statSync(path, { bigint: true, throwIfNoEntry: false }));
  return stats === undefined ? null : facts(stats);
}

function facts({ birthtimeNs, ino, mtimeMs, size }: BigIntStats): FileFacts {
  return { identity: `${ino}-${birthtimeNs}`, sizeBytes: Number(size), modifiedMs: Number(mtimeMs) };
}

/** A file of another process. It stays readable when that process renames or deletes it. Throws DiskFault. */
export class PinnedFile {
  readonly path: string;
  /** Captured when the file was opened. */
  readonly facts: FileFacts;
  /** Overlays the file's contents in its range. Its bytes must be contiguous. */
  tail: FileTail | null = null;
  readonly #descriptor: number;

  private constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
    this.facts = facts(fstatSync(descriptor, { bigint: true }));
  }

  /** Null: there is no such file. */
  static open(path: string): PinnedFile | null {
    try {
      return new PinnedFile(path, openSync(path, "r"));
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null;
      throw FAULTS.capture("open", path, error);
    }
  }

  /** Fewer than `length` bytes only where the file ends, or ended when it was opened. */
  read(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.facts.sizeBytes - position)));
    let at = 0;
    while (at < bytes.length) {
      const count = FAULTS.run("read", this.path, () =>
        readSync(this.#descriptor, bytes, at, bytes.length - at, position + at),
      );
      if (count === 0) break;
      at += count;
    }
    const { tail } = this;
    if (tail !== null && position < tail.to && position + at > tail.from) {
      const from = Math.max(position, tail.from);
      bytes.set(tail.viewAt(from, Math.min(position + at, tail.to) - from), from - position);
    }
    return bytes.subarray(0, at);
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}
