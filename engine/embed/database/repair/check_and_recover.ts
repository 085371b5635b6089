import { DataDirectoryError, UsageError } from "../../../core/model/errors.ts";
import type { Disk } from "../../../io/disk.ts";
import { prepareRuntime } from "../../../io/runtime/prepare.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { refuseMachine } from "../../../storage/directory/machine_directory.ts";
import { META_PROPERTIES_FILE } from "../../../storage/directory/meta_properties.ts";
import { LOCK_FILE, RESTORING_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { describeDamage } from "../../../storage/log/verdict.ts";
import { createLogEnvironment } from "../../../storage/segment/log_environment.ts";
import { directoryProblems, findMetadataDir } from "../../../tools/salvage/directory_problems.ts";
import { recoverOrSurvey } from "../../../tools/salvage/recover.ts";
import { removalProblems } from "../../../tools/salvage/removed_partitions.ts";
import { imageIn, isOnlyCopy } from "../../../tools/salvage/stored_image.ts";
import { systemMachine } from "../../machine.ts";
import { requireKnown } from "../../../database/options.ts";
import { progressOf, requireDirectory, requireFlag } from "../arguments.ts";
import type { DamagedPartition, DatabaseProblem, ProgressOption, RecoverOptions } from "./api.ts";
import { isOpenInThisProcess } from "../../../io/system/descriptor_targets.ts";

export function check(given: string, options: ProgressOption): DatabaseProblem[] {
  requireDirectory(given, 'checkDatabase("./data")');
  requireKnown(options, { onProgress: null });
  prepareRuntime({ writes: null, listens: false });
  const disk = systemDisk({ readOnly: true });
  const report = progressOf(options);
  const dir = existing(disk, given);
  const problems = directoryProblems(disk, dir, findMetadataDir(disk, [dir]), {
    codecs: systemMachine(undefined).codecs,
    isWholeNode: true,
    onProgress: ({ bytesDone, bytesTotal }) => report("checking", bytesDone, bytesTotal),
  });
  return [...problems, ...removalProblems(disk, dir, [dir])];
}

export function recover(given: string, options: RecoverOptions): DamagedPartition[] {
  requireDirectory(given, 'recoverDatabase("./data")');
  requireKnown(options, { acceptLoss: null, logger: null, onProgress: null });
  requireFlag("acceptLoss", options.acceptLoss);
  prepareRuntime({ writes: { dir: given }, listens: false });
  const disk = systemDisk({ readOnly: false });
  const machine = systemMachine(options.logger);
  const report = progressOf(options);
  const dir = existing(disk, given);
  const { acceptLoss = false } = options;
  if (!disk.exists(`${dir}/${META_PROPERTIES_FILE}`)) {
    throw new DataDirectoryError("FOREIGN", `${dir} is not a data directory: it has no ${META_PROPERTIES_FILE}`);
  }
  if (isOpenInThisProcess(`${dir}/${LOCK_FILE}`)) {
    throw new DataDirectoryError("LOCKED", `${dir} is open in this process: close the database first`);
  }
  const image = acceptLoss ? imageIn(disk, [dir]) : null;
  if (acceptLoss && image === null) {
    throw new DataDirectoryError("DAMAGED", `the metadata log of ${dir} cannot be read: restore a backup`);
  }
  const damaged: DamagedPartition[] = [];
  recoverOrSurvey(
    {
      dir,
      nodeDirs: [dir],
      environment: createLogEnvironment({ ...machine, disk }),
      logger: machine.logger,
      acceptsLoss: (name) => image !== null && isOnlyCopy(image, name),
      onProgress: (done, total) => report("reading", done, total),
      onFinding: ({ found, partition, salvaged, topic }) => {
        const reason = describeDamage(found.dir, found.damage);
        // After a later error, the caller gets no result.
        if (salvaged !== null) machine.logger.warn("records were given up", { reason });
        damaged.push({ topic, partition, path: found.dir, reason, salvaged });
      },
    },
    acceptLoss,
  );
  return damaged;
}

function existing(disk: Disk, given: string): string {
  if (!disk.isDirectory(given)) throw new UsageError(`${given}: there is no such directory`);
  if (disk.isDirectory(`${given}/${RESTORING_DIRECTORY}`)) {
    throw new DataDirectoryError("DAMAGED", `${given} is only partly restored: call restoreDatabase again`);
  }
  refuseMachine(disk, given);
  return disk.realPath(given);
}
