import type { Disk, DiskFile } from "./disk.ts";

/** Runs synchronous work on a file, and closes it. */
export function withFile<Result>(disk: Disk, path: string, work: (file: DiskFile) => Result): Result {
  const file = disk.file(path);
  try {
    return work(file);
  } finally {
    file.close();
  }
}
