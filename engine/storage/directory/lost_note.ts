/** The file that lists partitions whose directory was removed with records in it. Kafka ignores it. */
import type { Disk } from "../../io/disk.ts";
import { parsePartitionDirectory, partitionDirectoryName } from "../log/directory_names.ts";

export const LOST_NOTE_FILE = "millrace.lost";

export interface LostPartition {
  readonly topic: string;
  readonly partition: number;
  /** A topic that is recreated under the name has lost nothing. */
  readonly topicId: string;
  /** The end offset of the empty log that replaced it. */
  readonly endOffset: number;
}

const LINE = /^(\S+) (\S+) (\d+)\s*$/gm;

/** Throws DiskFault. */
export function readLostNote(disk: Disk, dir: string): LostPartition[] {
  const text = Buffer.from(disk.readAll(`${dir}/${LOST_NOTE_FILE}`) ?? []).toString();
  return [...text.matchAll(LINE)].flatMap(([, folder, topicId, endOffset]) => {
    const name = parsePartitionDirectory(folder!);
    if (name === null) return [];
    return { topic: name.topic, partition: name.partition, topicId: topicId!, endOffset: Number(endOffset) };
  });
}

/** Durable on return. An empty list removes the file. Throws DiskFault. */
export function writeLostNote(disk: Disk, dir: string, lost: readonly LostPartition[]): void {
  const path = `${dir}/${LOST_NOTE_FILE}`;
  const lines = lost.map(
    ({ endOffset, partition, topic, topicId }) =>
      `${partitionDirectoryName(topic, partition)} ${topicId} ${endOffset}\n`,
  );
  if (lines.length > 0) disk.replaceFile(path, Buffer.from(lines.join("")));
  else if (disk.remove(path)) disk.syncDirectory(dir);
}
