/** One log's part in a JointCommit. */
import { assert } from "../../../core/base/assert.ts";
import { durabilityOf } from "../../../core/config/durability.ts";
import type { LogConfig } from "../../../core/config/log_config.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { BATCH_HEADER_BYTES } from "../../../core/model/record_batch.ts";
import { andThen, waitFor } from "../../../io/file_steps.ts";
import type { Steps } from "../../../io/file_steps.ts";
import type { JointEntry, TailSource } from "../../segment/syncer.ts";
import { TIME_ENTRY_BYTES } from "../../segment/time_index.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { JointCommit } from "./joint_commit.ts";
import type { Write } from "./write.ts";

/** A part lies in one segment, so neither the segment's size nor its indexes may force a roll inside it. */
export function fitsJointCommit(config: LogConfig, bytes: number): boolean {
  const { indexIntervalBytes, segmentBytes, segmentIndexBytes } = config;
  const entriesMax = segmentBytes / Math.max(indexIntervalBytes, BATCH_HEADER_BYTES) + 2;
  const hasRoom = bytes <= segmentBytes && entriesMax * TIME_ENTRY_BYTES <= segmentIndexBytes;
  return hasRoom && durabilityOf(config).syncsBeforeAck;
}

/**
 * J2. A fault aborts the commit, and the write that follows then fails in a later microtask: an append that already
 * has its offset may be sealing the commit.
 */
export function* prepareJointPart(write: Write, joint: JointCommit, log: GroupCommit): Steps {
  const { segment } = write;
  try {
    if (!segment.isReservedFor(write)) yield* segment.reserve(write);
    if (!log.isDurable) yield* waitFor(log.flush());
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return joint.abort(error);
  }
  assert(log.syncedOffset === write.startOffset, "a joint commit follows records that are not durable", write.from);
}

export function jointEntryOf(write: Write, log: GroupCommit, source: TailSource): JointEntry {
  const { endOffset, from, pieces, segment, to } = write;
  const { file } = segment;
  return {
    tail: { log, file, from, to, endOffset },
    pieces,
    store: () => andThen(segment.write(write, source, false), () => log.touchDerived(segment.files.log)),
  };
}
