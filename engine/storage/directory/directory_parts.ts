import type { Uuid } from "../../core/base/uuid.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Logger } from "../../io/logger.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { partitionDirectoryName, suffixedDirectoryName } from "../log/directory_names.ts";
import type { Log, LogOptions } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { LogVerdicts } from "./log_verdicts.ts";
import type { PartitionEntries } from "./partition_entries.ts";

/** The internals that a LogDirectory shares with its truncation, removal and moves. */
export interface DirectoryParts {
  readonly dir: string;
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly checkpoints: DirectoryCheckpoints;
  readonly entries: PartitionEntries;
  readonly verdicts: LogVerdicts;
  /** Folders that nothing opens, and why. */
  readonly unused: Map<string, string>;
  isClosed(): boolean;
  openLog(topic: string, partition: number, topicId: Uuid, config: LogConfig): Log;
  /** Opens the files that this run has closed as `closed`, which need no verdict. */
  openSuccessor(closed: Log, known: SuccessorOptions): Log;
  /** A repair has replaced the log of a partition. */
  onReopened(log: Log): void;
}

export type SuccessorOptions = Pick<LogOptions, "runEnd" | "recoveryPoint" | "logStartOffset" | "isStartKnown">;

/** A partition's folder, and a new name under which nothing opens it. */
export function pathsFor(
  { dir, environment }: DirectoryParts,
  topic: string,
  partition: number,
  kind: "delete" | "stray",
): { from: string; to: string } {
  return {
    from: `${dir}/${partitionDirectoryName(topic, partition)}`,
    to: `${dir}/${suffixedDirectoryName(topic, partition, kind, environment.random.uuid())}`,
  };
}

export const UNUSED_KINDS = {
  delete: "it was deleted and could not be removed: the next start tries again",
  stray: "the metadata does not know it: delete it, or take off the suffix and start once with --adopt",
  unassigned:
    "the metadata does not assign it to this broker: " +
    "read its segments with `millrace dump --print-data-log`, or delete it",
  fragment: "it has files that were set aside from a partition that is in use: save or delete it",
  future: "it was being moved here from another directory",
};

/** A broker in a cluster cannot adopt a directory, because only the controllers create topics. */
export function whyUnused(hasPeers: boolean, kind: keyof typeof UNUSED_KINDS): string {
  return UNUSED_KINDS[kind === "stray" && hasPeers ? "unassigned" : kind];
}

/** No replay of the journal brings back what the log had, so other bytes may take its place. */
export async function closeForGood(log: Log, { environment }: DirectoryParts): Promise<void> {
  await log.close();
  await environment.syncer.retire();
}
