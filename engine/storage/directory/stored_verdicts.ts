import type { Offset } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";
import { SILENT_LOGGER } from "../../io/logger.ts";
import { unlessGone } from "../journal/stored_journal.ts";
import { withDamageNote } from "../log/damage_note.ts";
import { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { partitionDirectoryName } from "../log/directory_names.ts";
import { scanFrom } from "../log/intact_batches.ts";
import { missingParts, surveyBreak } from "../log/log_survey.ts";
import type { SurveyedLog } from "../log/log_survey.ts";
import { segmentNames } from "../log/recovery_files.ts";
import { LogDamaged, verdictOn } from "../log/verdict.ts";
import type { Evidence } from "../log/verdict.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import { CLEAN_SHUTDOWN_FILE } from "./clean_shutdown.ts";
import type { LogVerdicts } from "./log_verdicts.ts";
import { removalDamage } from "./log_verdicts.ts";
import { readLostNote } from "./lost_note.ts";

/** Which batches are verified: those that a start reads after a kill, those after a power cut, or all. */
export type Depth = "kill" | "power cut" | "all";

export interface StoredLog extends SurveyedLog {
  readonly evidence: Evidence;
  readonly recoveryPoint: number;
  readonly hasNote: boolean;
}

/** The verdicts on the logs of a data directory, for readers that do not open them. Errors: DiskFault. */
export class StoredVerdicts {
  readonly checkpoints: Pick<DirectoryCheckpoints, "of" | "cleanedUpTo" | "frontOf">;
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #scanner = new HeaderScanner();
  readonly #isOrdered: boolean;
  readonly #held: LogVerdicts | undefined;

  /** `held`: of the caller's own LogDirectory, which has taken evidence off the disk. */
  constructor(disk: Disk, dir: string, held?: LogVerdicts) {
    this.#held = held;
    this.#disk = disk;
    this.#dir = dir;
    this.#isOrdered = held?.isOrdered ?? disk.exists(`${dir}/${CLEAN_SHUTDOWN_FILE}`);
    this.checkpoints = new DirectoryCheckpoints(disk, dir, SILENT_LOGGER);
  }

  /** Null: the log is whole, ends in a torn tail, or is being changed by the directory's owner. */
  damageOf(topic: string, partition: number, depth: Depth, mayBeCompacted = false): LogDamaged | null {
    const look = (verdicts: StoredVerdicts): LogDamaged | null =>
      unlessGone(() => {
        const log = verdicts.logOf(topic, partition);
        return log && damageIn({ ...log, isCompacted: log.isCompacted || mayBeCompacted }, depth);
      });
    const found = look(this);
    if (found === null || this.#held !== undefined) return found;
    // The owner may have truncated or compacted the log since its checkpoints were read.
    const again = look(new StoredVerdicts(this.#disk, this.#dir));
    return again?.damage.endOffset === found.damage.endOffset ? again : null;
  }

  /** Null unless the partition had records here, and has no directory. */
  removalOf(topic: string, partition: number, topicId: string): LogDamaged | null {
    const disk = this.#disk;
    const path = `${this.#dir}/${partitionDirectoryName(topic, partition)}`;
    if (disk.exists(path)) return null;
    const damage = removalDamage(this.checkpoints.of(topic, partition));
    const isNoted = (): boolean =>
      readLostNote(disk, this.#dir).some((lost) => lost.topicId === topicId && lost.partition === partition);
    return damage.durableOffset > 0 || isNoted() ? new LogDamaged(path, damage) : null;
  }

  /** Null: a compaction is replacing its segments. */
  logOf(topic: string, partition: number): StoredLog | null {
    const folder = partitionDirectoryName(topic, partition);
    const disk = this.#disk;
    const dir = `${this.#dir}/${folder}`;
    const { logStartOffset, recoveryPoint } = this.checkpoints.of(topic, partition);
    const durableOffset = Math.max(recoveryPoint, this.#held?.journalEndOf(folder) ?? 0);
    const frontOffset = this.checkpoints.frontOf(topic, partition);
    const known = { startOffset: logStartOffset, frontOffset, durableOffset, isOrdered: this.#isOrdered };
    const evidence = withDamageNote<Evidence>(disk, dir, known);
    const isCompacted = this.checkpoints.cleanedUpTo(topic, partition) !== null;
    const names = segmentNames(disk, dir);
    const hasNote = evidence !== known;
    return names && { ...names, disk, dir, scanner: this.#scanner, isCompacted, evidence, recoveryPoint, hasNote };
  }
}

function damageIn(log: StoredLog, depth: Depth): LogDamaged | null {
  const [missing] = missingParts(log, log.evidence);
  const scanned =
    missing === undefined ? scanFrom(log, scanStart(log, depth), log.evidence) : surveyBreak(log, missing);
  const verdict = verdictOn(scanned, log.evidence);
  return verdict.kind === "damaged" ? new LogDamaged(log.dir, verdict) : null;
}

/** Recovery begins at a producer snapshot too. */
function scanStart({ bases, hasNote, recoveryPoint, snapshots }: StoredLog, depth: Depth): Offset {
  if (depth === "all" || hasNote) return 0 as Offset;
  const limit = depth === "kill" ? Infinity : recoveryPoint;
  return [...bases, ...snapshots].reduce((best, each) => (each > best && each <= limit ? each : best), 0 as Offset);
}
