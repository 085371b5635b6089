import { EMPTIED_EPOCH, SALVAGED_END, UNKNOWN_END } from "../../core/model/log_report.ts";
import type { LogReport } from "../../core/model/log_report.ts";
import { pageOf } from "../../core/model/report_pages.ts";
import type { Page } from "../../core/model/report_pages.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { Log } from "../../storage/log/log.ts";
import { LogSalvaged } from "../../storage/log/verdict.ts";
import type { TopicImage } from "../metadata/image.ts";
import type { ServedNode } from "./served_topics.ts";

const EPOCHS_MAX = 16;

/** A page of this broker's replicas of partitions without a leader, for the controller to compare with the others. */
export function leaderlessLogs(node: ServedNode, directory: LogDirectories, turn: number): Page<LogReport> {
  const { image, isOpening, nodeId } = node;
  // The controller waits for a missing report, but would act on one that says "unknown".
  if (isOpening || image.tally.leaderless === 0) return pageOf([], turn);
  const leaderless: (readonly [TopicImage, number])[] = [];
  for (const topic of image.topics()) {
    topic.partitions.forEach(({ leader, replicas }, index) => {
      if (leader < 0 && replicas.length > 1 && replicas.includes(nodeId)) leaderless.push([topic, index]);
    });
  }
  const { items, pageCount } = pageOf(leaderless, turn);
  return { items: items.map(([topic, index]) => reportOf(directory, nodeId, topic, index)), pageCount };
}

function reportOf(directory: LogDirectories, nodeId: number, topic: TopicImage, partitionIndex: number): LogReport {
  const { id: topicId, name } = topic;
  const { lastKnownElr, leaderEpoch } = topic.partitions[partitionIndex]!;
  const log = directory.findLog(name, partitionIndex);
  // After a crash, the checkpoints may still be those of a deleted topic of this name.
  const isLost = directory.runEnd === "clean" && directory.isLost(name, partitionIndex);
  // An impaired log counts too: its repair needs a leader, and it may have the only copy of the newest records.
  const isUsable = log?.topicId === topicId && log.isOpen;
  // A replica whose end is unknown holds up the election, so one without a directory must say that it is empty.
  const isEmpty = lastKnownElr.includes(nodeId) && !directory.hasPartition(name, partitionIndex);
  const found = directory.damageOf(name, partitionIndex);
  const noEnd = found instanceof LogSalvaged ? SALVAGED_END : UNKNOWN_END;
  const end = isUsable ? endOf(log) : { endOffset: isLost || isEmpty ? 0 : noEnd, epochs: [] };
  const damage = found instanceof LogSalvaged ? undefined : found?.damage;
  const damagedEnd = damage?.isEndUnknown === true ? Number.MAX_SAFE_INTEGER : (damage?.durableOffset ?? -1);
  return { topicId, partitionIndex, leaderEpoch, isLost, damagedEnd, ...end };
}

function endOf({ epochs, logEndOffset, logStartOffset, recovery }: Log): Pick<LogReport, "endOffset" | "epochs"> {
  const written = epochs.entries.filter(({ startOffset }) => startOffset < logEndOffset);
  const isEmptied = written.length === 0 && recovery.deletedSegments + recovery.truncatedBytes > 0;
  // A follower that restarts its log at the leader's start offset has no epoch until it appends.
  const isBlank = epochs.entries.length === 0 && logEndOffset > 0 && logStartOffset === logEndOffset;
  if (isEmptied || isBlank) {
    return { endOffset: logEndOffset, epochs: [{ epoch: EMPTIED_EPOCH, startOffset: logEndOffset }] };
  }
  // A log whose records are all deleted needs an epoch too, or a shorter last leader would assign its offsets again.
  const known = written.length === 0 && logEndOffset > 0 ? epochs.entries.slice(0, 1) : written;
  return { endOffset: logEndOffset, epochs: known.slice(-EPOCHS_MAX) };
}
