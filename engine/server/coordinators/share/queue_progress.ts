import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { InFlight, RecordState } from "./in_flight.ts";
import { rewindToLog } from "./queue_state.ts";
import { isRefusal } from "./share_coordinator.ts";
import type { ShareKey } from "./share_state.ts";
import type { Shares } from "./shares.ts";

export interface QueueProgress {
  readonly logStartOffset: number;
  /** Every job below it is finished. */
  readonly startOffset: number;
  readonly runningCount: number;
  /** Offsets in [from, to) that no member holds or has finished. They include transaction markers. */
  readonly available: readonly { readonly from: number; readonly to: number }[];
}

const NO_LIMITS = { recordsMax: Infinity, deliveriesMax: Infinity };

/** For a partition of a job queue that this broker leads. Rejects with KafkaError. */
export async function queueProgress(shares: Shares, partition: Partition): Promise<QueueProgress> {
  const key = { groupId: partition.topic, topicId: partition.topicId, partition: partition.index };
  const inFlight = shares.partitions.find(key)?.inFlight ?? (await storedInFlight(shares, key, partition));
  const { logStartOffset } = partition.log;
  const { lastStableOffset } = partition;
  const free = inFlight.rangesIn(RecordState.AVAILABLE).map(({ first, last }) => ({ from: first, to: last + 1 }));
  // A job that is on its way to the dead ones must be counted somewhere.
  const held = [...inFlight.rangesIn(RecordState.ACQUIRED), ...inFlight.rangesIn(RecordState.ARCHIVING)];
  return {
    logStartOffset,
    startOffset: Math.max(logStartOffset, Math.min(inFlight.startOffset, lastStableOffset)),
    runningCount: held.reduce((sum, { first, last }) => sum + last - first + 1, 0),
    available: [...free, { from: inFlight.endOffset, to: lastStableOffset }]
      .map(({ from, to }) => ({ from: Math.max(from, logStartOffset), to: Math.min(to, lastStableOffset) }))
      .filter(({ from, to }) => from < to),
  };
}

async function storedInFlight({ states }: Shares, key: ShareKey, partition: Partition): Promise<InFlight> {
  await states.ensureTopic();
  const state = await rewindToLog(states, key, partition);
  if (isRefusal(state)) throw new KafkaError(state.errorCode, state.message ?? "");
  return new InFlight(state?.startOffset ?? (0 as Offset), state?.spans ?? [], () => NO_LIMITS);
}
