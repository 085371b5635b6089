import { directoryProblems, findMetadataDir } from "../../engine/tools/salvage/directory_problems.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import type { Disk } from "../../engine/io/disk.ts";
import { systemDisk } from "../../engine/io/system/disk_system.ts";

const codecs = new NativeCodecs();

/** Returns the errors that `millrace check` reports for one node's data directories. */
export function checkErrors(dirs: readonly string[], disk: Disk = systemDisk({ readOnly: true })): string[] {
  const metadataDir = findMetadataDir(disk, dirs);
  return dirs
    .flatMap((dir) => directoryProblems(disk, dir, metadataDir, { codecs }))
    .filter(({ severity }) => severity === "error")
    .map(({ message, path }) => `${path}: ${message}`);
}

export function requireNoErrors(errors: readonly string[]): void {
  if (errors.length > 0) throw new Error(`millrace check reports: ${errors.join("\n")}`);
}
