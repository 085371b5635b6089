/** Decides what missing or invalid bytes in a log mean. Recovery, the Raft logs and the tools all ask here. */
import { shellWords } from "../../core/base/shell_words.ts";
import { PartitionDamaged } from "../../core/model/partition_damaged.ts";

/** The first place where a log does not continue with the next valid batch. */
export interface LogBreak {
  /** The name of the segment file. */
  readonly segment: string;
  readonly position: number;
  readonly reason: string;
  /** The start of the first valid batch after the break, if the reader looked for it and found one. */
  readonly resumeOffset?: number;
  /** The end of the last valid batch after the break; 0 if there is none. */
  readonly laterOffset: number;
  readonly isBitFlip: boolean;
}

/** What a reader found in the segments. */
export interface ScannedLog {
  /** The end of the valid batches before the break. */
  readonly endOffset: number;
  /** Null: only preallocated zeros follow them. */
  readonly broken: LogBreak | null;
}

/** What is known about a log from outside its segments. */
export interface Evidence {
  /** Records below this offset were deleted, or a snapshot has them. */
  readonly startOffset: number;
  /** The log had segments from this offset on, and has deleted none of them. */
  readonly frontOffset?: number | null;
  /** Records below this offset were fsynced. */
  readonly durableOffset: number;
  /** No power cut followed the last write, so the files have every write that preceded one that they have. */
  readonly isOrdered: boolean;
  /** The journal lost a block that may have had later records of this log. */
  readonly isEndUnknown?: boolean;
}

export interface Damage extends ScannedLog {
  readonly kind: "damaged";
  /** The log had the records below this offset. */
  readonly durableOffset: number;
  readonly isEndUnknown: boolean;
  /** The whole directory is gone. */
  readonly isRemoved?: boolean;
}

export type Verdict = { readonly kind: "whole" | "torn tail" } | Damage;

/**
 * A power cut can leave valid batches after a torn one, so those alone prove nothing. It does not tear what was
 * fsynced, and it flips no single bit.
 */
export function verdictOn({ broken, endOffset }: ScannedLog, evidence: Evidence): Verdict {
  const { isEndUnknown = false, isOrdered, startOffset } = evidence;
  const cannotBeTorn = broken !== null && (isOrdered || broken.isBitFlip || endOffset < evidence.durableOffset);
  const durableOffset = Math.max(evidence.durableOffset, cannotBeTorn ? broken.laterOffset : 0);
  if (isEndUnknown || durableOffset > Math.max(endOffset, startOffset)) {
    return { kind: "damaged", broken, endOffset, durableOffset, isEndUnknown };
  }
  return { kind: broken === null ? "whole" : "torn tail" };
}

/** Names the file and the offsets. `dir` is the partition's directory. */
export function describeDamage(dir: string, { broken, durableOffset, endOffset, isRemoved }: Damage): string {
  if (isRemoved === true) return `${dir} had records, but the directory was removed`;
  if (durableOffset <= endOffset)
    return `${dir} may lack offsets from ${endOffset} on, because the journal was damaged`;
  const offsets = `offsets ${endOffset} to ${Math.max(endOffset, (broken?.resumeOffset ?? durableOffset) - 1)}`;
  if (broken === null) return `${dir} is damaged: ${offsets} were stored, and are missing from its last segment`;
  return `${dir}/${broken.segment} is damaged at ${offsets} (byte ${broken.position}: ${broken.reason})`;
}

/** A log that is not opened, because it would lack records that it had. */
export class LogDamaged extends PartitionDamaged {
  readonly dir: string;
  readonly damage: Damage;

  /** The remedy names all of `nodeDirs`, because it needs the one with the metadata log too. */
  constructor(dir: string, damage: Damage, nodeDirs: readonly string[] = [dir.slice(0, dir.lastIndexOf("/"))]) {
    const command = `millrace recover --accept-loss ${shellWords(nodeDirs)}`;
    const remedy = `restore a backup, or keep the readable records with \`${command}\``;
    super(`${describeDamage(dir, damage)}. Unless another replica has the records, ${remedy}`);
    this.dir = dir;
    this.damage = damage;
  }

  /** The same, for a caller that knows all data directories of the node. */
  onNode(nodeDirs: readonly string[] | undefined): LogDamaged {
    return new LogDamaged(this.dir, this.damage, nodeDirs);
  }
}

/** A salvaged replica opens only to lead. As a follower, it would be in sync without records that its leader has. */
export class LogSalvaged extends LogDamaged {
  constructor(dir: string, endOffset: number, durableOffset: number) {
    super(dir, { kind: "damaged", broken: null, endOffset, durableOffset, isEndUnknown: false });
    this.message = `${dir} was salvaged: it waits to be elected, or to fetch from offset ${endOffset} on again`;
  }
}
