import { durabilityOf } from "../../core/config/durability.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { runNow } from "../../io/file_steps.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { EpochFile } from "./epoch_file.ts";
import type { GroupCommit } from "./write/group_commit.ts";
import type { PartitionFiles } from "./partition_files.ts";
import type { RecoveredLog } from "./recovery.ts";
import { rewriteUnproven } from "./unwritten_pages.ts";
import type { RunEnd } from "./run_end.ts";

interface Opening {
  readonly environment: LogEnvironment;
  readonly dir: string;
  readonly config: LogConfig;
  readonly recoveryPoint: Offset;
  readonly runEnd: RunEnd;
  readonly fsyncedOffset?: number;
}

interface RecoveryParts {
  readonly syncedOffset: Offset;
  readonly commit: GroupCommit;
  readonly files: PartitionFiles;
  readonly epochFile: EpochFile;
}

/**
 * In mode "commit", recovered data must be fsynced before it is read. Data below the recovery point already is, and
 * most logs of a large directory end there, so they need no fsync.
 */
export function finishRecovery(recovered: RecoveredLog, options: Opening, parts: RecoveryParts): void {
  const { config, dir, environment, fsyncedOffset, recoveryPoint, runEnd } = options;
  const hasScanned = recovered.scannedLogs.length > 0;
  if (fsyncedOffset !== undefined) rewriteUnproven(environment.disk, dir, recovered, { fsyncedOffset, runEnd });
  const { epochsChanged, indexFiles, logEndOffset, namesChanged, remembered, writtenFiles } = recovered;
  const hasFiles = writtenFiles.length + remembered.length + indexFiles.length > 0;
  // Most logs need no write path after a clean shutdown.
  if (!hasScanned && !hasFiles && !namesChanged && !epochsChanged && parts.syncedOffset === logEndOffset) return;
  const { commit, epochFile, files } = parts;
  for (const file of recovered.writtenFiles) commit.touchFile(file);
  for (const segment of recovered.remembered) commit.touchFile(segment.files.log);
  for (const file of recovered.indexFiles) commit.touchDerived(file);
  if (recovered.namesChanged) commit.touchDirectory(dir);
  // Without a recovery point, nothing is known to be fsynced. Journal replay needs the topic id on disk.
  if (hasScanned && recoveryPoint === 0) runNow(files.touchFound());
  if (recovered.epochsChanged && environment.disk.isDirectory(dir)) {
    runNow(epochFile.store());
  }
  if (durabilityOf(config).syncsBeforeAck) {
    if (hasScanned && recovered.logEndOffset > recoveryPoint) {
      for (const segment of recovered.remembered) segment.files.log.syncNow();
      for (const file of recovered.scannedLogs) file.syncNow();
      files.syncNames();
    } else if (hasScanned && recovered.active !== null) {
      // The segment may have been truncated, which the journal does not record, so a crash could restore its tail. Or
      // it is new, and its directory entry is not durable yet.
      commit.touchFile(recovered.active.files.log);
      // The killed process may have sealed these segments without fsyncing their truncation.
      for (const file of recovered.scannedLogs) commit.touchFile(file);
      files.touchNames();
    }
    commit.assumeSynced();
  } else if (hasScanned) {
    for (const file of recovered.scannedLogs) commit.touchFile(file);
    files.touchNames();
  }
}
