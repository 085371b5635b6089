import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Disk, DiskFile } from "../disk.ts";
import { systemDisk } from "./disk_system.ts";

/** Creates a temporary directory that is deleted on disposal. */
export function scratchDirectory(): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(tmpdir(), "millrace-test-"));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

/**
 * A real disk for disposable data, which never fsyncs. A file's `sync` completes when the `sync` callback resolves, and
 * all other syncs complete immediately.
 */
export function scratchDisk(sync: (path: string) => Promise<void>): Disk {
  const disk: Disk = systemDisk({ readOnly: false });
  const fileAt = disk.file.bind(disk);
  const changes: Partial<Disk> = {
    file(path) {
      const file = fileAt(path);
      return Object.assign(file, {
        sync: () => sync(file.path),
        syncNow() {},
        removeLater: () => Promise.resolve().then(() => file.remove()),
      } satisfies Partial<DiskFile>);
    },
    replaceFile(path, bytes) {
      disk.remove(`${path}.tmp`);
      const file = fileAt(`${path}.tmp`);
      file.create();
      if (bytes.length > 0) file.write([bytes], 0);
      file.renameTo(path);
      file.close();
    },
    replaceFileLater: (path, bytes) => Promise.resolve().then(() => disk.replaceFile(path, bytes)),
    syncDirectory() {},
    syncDirectoryLater: () => Promise.resolve(),
    syncFileSystem: () => Promise.resolve(false),
    syncFileSystemNow: () => false,
  };
  return Object.assign(disk, changes);
}
