import { closeSync, fstatSync, openSync, readSync, statSync } from "node:fs";
import type { BigIntStats } from "node:fs";
import { FaultLatch, codeOf } from "./disk_fault.ts";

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
  /** Bytes that the file lacks, and that reads find all the same. */
  overlay: { readonly from: number; readonly bytes: Uint8Array } | null = null;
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
    const { overlay } = this;
    if (overlay !== null && position + at > overlay.from) {
      const from = Math.max(position, overlay.from);
      const part = overlay.bytes.subarray(from - overlay.from, position + at - overlay.from);
      bytes.set(part, from - position);
    }
    return bytes.subarray(0, at);
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}
