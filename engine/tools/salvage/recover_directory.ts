import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { DIRECTORY_SETTINGS_DEFAULTS } from "../../storage/directory/directory_upkeep.ts";
import { LogDirectory } from "../../storage/directory/log_directory.ts";
import { writeDamageNote } from "../../storage/log/damage_note.ts";
import { StoredVerdicts } from "../../storage/directory/stored_verdicts.ts";
import type { Depth } from "../../storage/directory/stored_verdicts.ts";
import {
  CRASH_NOTE_FILE,
  WITNESS_NOTE_FILE,
  partitionDirectoryName,
  suffixedDirectoryName,
} from "../../storage/log/directory_names.ts";
import { finishReplacements } from "../../storage/log/recovery_files.ts";
import type { LogDamaged } from "../../storage/log/verdict.ts";
import { ANY_NODE, inspectDirectory } from "../../storage/directory/directory_state.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import { salvageLog, salvageTiered } from "./salvage_log.ts";
import type { Salvaged } from "./salvage_log.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { imageIn } from "./stored_image.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";
import { EMPTY_IMAGE } from "../../cluster/metadata/image.ts";

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

export interface Finding extends PartitionName {
  readonly found: LogDamaged;
  /** Null: the log is unchanged. */
  readonly salvaged: Salvaged | null;
}

export interface DirectoryRecovery {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly dir: string;
  readonly nodeDirs: readonly string[];
  /** Partitions whose directory is gone, which only the metadata can tell from deleted ones. */
  readonly removed?: readonly Finding[];
  readonly acceptsLoss: (name: PartitionName) => boolean;
  readonly onProgress: (done: number, total: number) => void;
  readonly onFinding: (finding: Finding) => void;
}

/** Replays the journal and reaches a verdict on every partition. Throws DataDirectoryError, DiskFault. */
export function recoverDirectory(recovery: DirectoryRecovery): void {
  const { acceptsLoss, dir, environment, onFinding, onProgress, removed = [] } = recovery;
  const { disk, random } = environment;
  const directory = LogDirectory.open({ ...recovery, settings: DIRECTORY_SETTINGS_DEFAULTS, expected: ANY_NODE });
  const wasClean = directory.runEnd === "clean";
  let loaded: MetadataImage | null = null;
  const image = (): MetadataImage => (loaded ??= imageIn(disk, recovery.nodeDirs) ?? EMPTY_IMAGE);
  const hasPeers = ({ partition, topic }: PartitionName): boolean =>
    (image().topic(topic)?.partitions[partition]?.replicas.length ?? 1) > 1;
  let isUnchanged = true;
  try {
    const verdicts = new StoredVerdicts(disk, dir, directory.verdicts);
    const accepted = removed.filter(acceptsLoss);
    for (const finding of removed) if (!accepted.includes(finding)) onFinding(finding);
    isUnchanged = accepted.length === 0;
    const tiered = accepted.filter(({ topic }) => isTiered(image(), topic));
    for (const finding of tiered) {
      disk.makeDirectory(finding.found.dir);
      const salvaged = salvageTiered(disk, finding.found, wasClean);
      disk.syncDirectory(dir);
      directory.forgetRemoved(finding.topic, finding.partition);
      onFinding({ ...finding, salvaged });
    }
    const local = accepted.filter((finding) => !tiered.includes(finding));
    for (const finding of local) recreate(disk, dir, finding);
    const all: (PartitionName & Partial<Finding>)[] = [...directory.partitions(), ...local];
    for (const [index, { found: known, partition, topic }] of all.entries()) {
      onProgress(index, all.length);
      const mayChange = acceptsLoss({ topic, partition });
      if (mayChange) finishReplacements(disk, `${dir}/${partitionDirectoryName(topic, partition)}`);
      const depth: Depth = mayChange ? "all" : "power cut";
      const found = known ?? verdicts.damageOf(topic, partition, depth);
      if (found === null) continue;
      const log = verdicts.logOf(topic, partition)!;
      if (mayChange) {
        // Without these notes and the clean shutdown marker, a broker does not claim to have lost nothing.
        isUnchanged = false;
        for (const name of [CRASH_NOTE_FILE, WITNESS_NOTE_FILE]) disk.remove(`${dir}/${name}`);
      } else {
        directory.verdicts.note(found, log.evidence.isOrdered, wasClean && !hasPeers({ topic, partition }));
      }
      const keptIn = `${dir}/${suffixedDirectoryName(topic, partition, "stray", random.uuid())}`;
      onFinding({
        topic,
        partition,
        found,
        salvaged: mayChange
          ? salvageLog(recovery, log, found.damage, { keptIn, wasClean, hasPeers: hasPeers({ topic, partition }) })
          : null,
      });
    }
  } finally {
    directory.abandon(isUnchanged);
  }
}

/** An empty directory is salvaged like any other. Its note keeps it closed if that is interrupted. */
function recreate(disk: Disk, dir: string, { found }: Finding): void {
  disk.makeDirectory(found.dir);
  writeDamageNote(disk, found.dir, { ...found.damage, isOrdered: false });
  disk.syncDirectory(dir);
}

/** The same verdicts without the lock, and without any change. */
export function surveyDirectory({
  dir,
  environment: { disk },
  onFinding,
  onProgress,
  removed = [],
}: DirectoryRecovery): void {
  for (const finding of removed) onFinding(finding);
  const verdicts = new StoredVerdicts(disk, dir);
  const all = inspectDirectory(disk, dir, ANY_NODE).partitions.filter(({ kind }) => kind === "live");
  for (const [index, { partition, topic }] of all.entries()) {
    onProgress(index, all.length);
    const found = verdicts.damageOf(topic, partition, "power cut");
    if (found !== null) onFinding({ topic, partition, found, salvaged: null });
  }
}
