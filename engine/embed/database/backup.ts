import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { PartitionDamaged } from "../../core/model/partition_damaged.ts";
import { scans } from "../../io/scans.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { isInside, makePrivateDirectory, realPathOf } from "../../io/system/local_paths.ts";
import { FolderPlace } from "../../tools/backup/folder_place.ts";
import { LiveNode } from "../../tools/backup/live_node.ts";
import type { Manifest } from "../../tools/backup/manifest.ts";
import { Repository } from "../../tools/backup/repository.ts";
import { takeBackup } from "../../tools/backup/take_backup.ts";
import { Overtaken, Unsteady } from "../../tools/backup/unsteady.ts";
import { requireKnown } from "../../database/options.ts";
import type { DatabaseBackup, DatabaseBackupOptions } from "./api.ts";
import { requireCount, requireFlag } from "./arguments.ts";
import type { Machine } from "../../database/machine.ts";
import { omissionsOf } from "../../tools/backup/lineage.ts";

export async function backUp(
  machine: Machine,
  dir: string,
  folder: string,
  options: DatabaseBackupOptions,
): Promise<DatabaseBackup> {
  requireKnown(options, { keep: null, takeOver: null });
  requireFlag("takeOver", options.takeOver);
  requireCount("keep", options.keep, 1);
  const path = backupFolder("backup", folder, dir);
  // Records and metadata can hold secrets.
  makePrivateDirectory(path);
  const place = new FolderPlace(systemDisk({ readOnly: false }), path);
  try {
    const repository = new Repository(place);
    const tools = { ...machine, repository, crc32c: scans().crc32c, onProgress() {} };
    const node = new LiveNode(systemDisk({ readOnly: true }), [dir]);
    const how = { isFull: false, keep: options.keep ?? Infinity, takesOver: options.takeOver === true };
    const { id, manifest } = await takeBackup(tools, node, how).catch(withRepairAdvice);
    if (manifest.lacks !== undefined) {
      const text =
        "older backups have data that this database lacks, and are kept: see docs/reference/backup.md#backup";
      machine.logger.warn(text, { backups: manifest.lacks.join() });
    }
    const omissions = omissionsOf(manifest).map((omission) => `backup ${id} lacks ${omission}`);
    return { id, addedBytes: repository.addedBytes, warnings: [...omissions, ...lackWarnings(id, manifest)] };
  } finally {
    place.close();
  }
}

export function lackWarnings(id: number, { lacks = [] }: Manifest): string[] {
  return lacks.map((older) => `backup ${older} has data that backup ${id} lacks`);
}

/** The database is open, so files that stay inconsistent are corrupt, and the session names the library's remedy. */
function withRepairAdvice(error: unknown): never {
  const cause = error instanceof DataDirectoryError ? error.cause : null;
  if (cause instanceof Unsteady) throw new PartitionDamaged(`${cause.message}. No backup was made`);
  if (cause instanceof Overtaken) throw new UsageError(`${cause.message}. No backup was made: try again`);
  throw error;
}

/** Returns the real path of `folder`. Throws UsageError. */
export function backupFolder(action: "backup" | "restore", folder: string, dir: string): string {
  if (typeof folder !== "string" || folder === "" || folder.includes("://")) {
    throw new UsageError(
      `${action}: give the path of a folder; for S3, run \`millrace backup\` and \`millrace restore\``,
    );
  }
  const path = realPathOf(folder);
  if (isInside(path, dir) || isInside(dir, path)) {
    throw new UsageError(`${action}: ${path} and ${dir} contain each other: name a separate folder`);
  }
  return path;
}
