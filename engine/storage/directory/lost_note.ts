/** The file in which earlier releases listed removed partitions, before their checkpoints forgot them. */
import type { Disk } from "../../io/disk.ts";
import { parsePartitionDirectory } from "../log/directory_names.ts";

export const LOST_NOTE_FILE = "millrace.lost";

export interface LostPartition {
  readonly topic: string;
  readonly partition: number;
  /** A topic that is recreated under the name has lost nothing. */
  readonly topicId: string;
}

const LINE = /^(\S+) (\S+) \d+\s*$/gm;

/** Throws DiskFault. */
export function readLostNote(disk: Disk, dir: string): LostPartition[] {
  const text = Buffer.from(disk.readAll(`${dir}/${LOST_NOTE_FILE}`) ?? []).toString();
  return [...text.matchAll(LINE)].flatMap(([, folder, topicId]) => {
    const name = parsePartitionDirectory(folder!);
    if (name === null) return [];
    return { topic: name.topic, partition: name.partition, topicId: topicId! };
  });
}
