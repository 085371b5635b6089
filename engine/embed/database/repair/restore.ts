import { UsageError } from "../../../core/model/errors.ts";
import { prepareRuntime } from "../../../io/runtime/prepare.ts";
import { scans } from "../../../io/scans.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { makePrivateDirectory, realPathOf } from "../../../io/system/local_paths.ts";
import { FolderPlace } from "../../../tools/backup/folder_place.ts";
import { Repository } from "../../../tools/backup/repository.ts";
import { requirePlaces, restore } from "../../../tools/backup/restore.ts";
import { planRestore } from "../../../tools/backup/restore_plan.ts";
import type { RestorePlan } from "../../../tools/backup/restore_plan.ts";
import type { Tools } from "../../../tools/backup/tools.ts";
import { systemMachine } from "../../machine.ts";
import { requireKnown } from "../../../database/options.ts";
import { millisecondsOf, progressOf, requireCount, requireDirectory, requireFlag } from "../arguments.ts";
import { backupFolder, lackWarnings } from "../backup.ts";
import type { RestoreOptions, RestoredDatabase } from "./api.ts";

export async function restoreInto(folder: string, given: string, options: RestoreOptions): Promise<RestoredDatabase> {
  requireDirectory(given, 'restoreDatabase("./backups", "./data")');
  requireKnown(options, { backup: null, toTime: null, force: null, onProgress: null });
  requireCount("backup", options.backup, 1);
  requireFlag("force", options.force);
  prepareRuntime({ writes: { dir: given }, listens: false });
  const dir = realPathOf(given);
  const onProgress = progressOf(options);
  const place = new FolderPlace(systemDisk({ readOnly: true }), backupFolder("restore", folder, dir));
  try {
    const tools = {
      ...systemMachine(undefined),
      repository: new Repository(place),
      crc32c: scans().crc32c,
      onProgress,
    };
    const plan = await planOf(tools, options);
    const places = [{ dir, disk: systemDisk({ readOnly: false }) }];
    requirePlaces(plan, places);
    // Records and metadata can hold secrets.
    makePrivateDirectory(dir);
    await restore(tools, plan, places);
    return {
      backup: plan.id,
      timestamp: plan.timeMs,
      warnings: [...plan.losses, ...lackWarnings(plan.id, plan.manifest)],
    };
  } finally {
    place.close();
  }
}

async function planOf(tools: Tools, { backup, force, toTime }: RestoreOptions): Promise<RestorePlan> {
  const { repository } = tools;
  const ids = await repository.ids();
  if (ids.length === 0)
    throw new UsageError(`${repository.name} has no backups: name the folder of \`db.backup\` first`);
  if (backup !== undefined && !ids.includes(backup))
    throw new UsageError(`backup ${backup}: ${repository.name} has ${ids.join(", ")}`);
  const timeMs = toTime === undefined ? null : millisecondsOf("toTime", toTime);
  const point = { backup: backup ?? null, timeMs, timeOption: "toTime", offsets: new Map(), isStandalone: true };
  const plan = await planRestore(tools, point);
  if (plan.losses.length === 0 || force === true) return plan;
  throw new UsageError(`nothing was restored: ${plan.losses.join("; ")}. Take another backup, or pass force: true`);
}
