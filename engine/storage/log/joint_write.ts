/** One log's part in a JointCommit. */
import { assert } from "../../core/base/assert.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { BATCH_HEADER_BYTES } from "../../core/model/record_batch.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen, runSoon, waitFor } from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { ActiveSegment, SegmentWrite } from "../segment/active_segment.ts";
import type { TailSource } from "../segment/syncer.ts";
import { TIME_ENTRY_BYTES } from "../segment/time_index.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { JointCommit } from "./joint_commit.ts";

/** The journal has the bytes, so the segment writes no zeros ahead. Other processes read them from the file. */
const WITHOUT_WRITE_BEHIND: TailSource = { syncer: {}, gate: { reservableBytes: 0 } };

/** A part lies in one segment, so neither the segment's size nor its indexes may force a roll inside it. */
export function fitsJointCommit(config: LogConfig, bytes: number): boolean {
  const { indexIntervalBytes, segmentBytes, segmentIndexBytes } = config;
  const entriesMax = segmentBytes / Math.max(indexIntervalBytes, BATCH_HEADER_BYTES) + 2;
  const hasRoom = bytes <= segmentBytes && entriesMax * TIME_ENTRY_BYTES <= segmentIndexBytes;
  return hasRoom && durabilityOf(config).syncsBeforeAck;
}

/** These steps never fail synchronously, because an append that already has its offset may be sealing the commit. */
export function* writeJointly(joint: JointCommit, log: GroupCommit, segment: ActiveSegment, part: SegmentWrite): Steps {
  const { file } = segment;
  try {
    if (!segment.isReservedFor(part)) yield* segment.reserve(part);
    if (!log.isDurable) yield* waitFor(log.flush());
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    joint.abort(error);
    return yield* waitFor(joint.arrive(null));
  }
  assert(log.syncedOffset === log.writtenOffset, "a joint commit follows records that are not durable", file.path);
  const store = (): Soon<void> => {
    const rest = segment.beginWrite(part, WITHOUT_WRITE_BEHIND, false);
    return andThen(rest && runSoon(rest), () => log.touchDerived(file));
  };
  const tail = { log, file, from: part.from, to: part.to, endOffset: part.accounts.nextOffset };
  yield* waitFor(joint.arrive({ tail, pieces: part.pieces, store }));
}
