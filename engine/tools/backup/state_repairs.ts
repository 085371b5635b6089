/** Builds records for internal topics that make coordinator state consistent with the restored logs. */
import {
  OFFSETS_TOPIC,
  SHARE_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../server/coordinators/runtime/internal_topic.ts";
import type { StateRecord } from "../../server/coordinators/runtime/state_machine.ts";
import { offsetOfRecord, offsetRecord } from "../../server/coordinators/group/committed_offset.ts";
import { parseGroupRecord } from "../../server/coordinators/group/group_records.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { parseShareRecord, snapshotRecord } from "../../server/coordinators/share/share_records.ts";
import { UNINITIALIZED, combineSpans, shareKeyText } from "../../server/coordinators/share/share_state.ts";
import type { ShareKey, ShareState } from "../../server/coordinators/share/share_state.ts";
import { tombstone } from "../../server/coordinators/transaction/transaction_records.ts";
import type { PlannedLog, RestorePlan } from "./restore_plan.ts";
import { batchesOf, isCommit, recordsOf } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

export interface RepairContext {
  readonly tools: Tools;
  readonly plan: RestorePlan;
  /** Returns the offset after the last restored record of a partition. */
  readonly endOf: (topic: string, partition: number) => number;
}

interface PlacedRecord extends StateRecord {
  readonly offset: number;
}

type Records = AsyncGenerator<PlacedRecord>;

/** `committing`: producers whose open transaction in this log gets a commit marker. */
export async function repairsOf(context: RepairContext, log: PlannedLog, committing: number[]): Promise<StateRecord[]> {
  switch (log.topic) {
    case OFFSETS_TOPIC.name:
      return offsetsWithinLogs(context, committedRecords(context.tools, log, committing));
    case SHARE_STATE_TOPIC.name:
      return sharesWithinLogs(context, committedRecords(context.tools, log, committing));
    case TRANSACTION_STATE_TOPIC.name:
      // Delete these ids, so that a surviving producer cannot commit a transaction whose first part is lost.
      return context.plan
        .transactions!.inUse.filter(({ partition }) => partition === log.partition)
        .map(({ id }) => tombstone(id));
    default:
      return [];
  }
}

/** Yields the records in the order in which they took effect. */
async function* committedRecords(tools: Tools, log: PlannedLog, committing: number[]): Records {
  const open = new Map<number, PlacedRecord[]>();
  for await (const batch of batchesOf(tools, log)) {
    if (batch.endOffset > log.endOffset) break;
    const records = recordsOf(tools, batch).filter(({ key }) => key !== null) as PlacedRecord[];
    const before = open.get(batch.producerId) ?? [];
    if (batch.kind === "transactional") open.set(batch.producerId, before.concat(records));
    else yield* isCommit(batch) ? before : records;
    if (batch.kind === "marker") open.delete(batch.producerId);
  }
  for (const producerId of committing) yield* open.get(producerId) ?? [];
}

/** Clamps committed offsets to the log end. A group beyond the end would skip newly produced records. */
async function offsetsWithinLogs({ endOf, plan }: RepairContext, records: Records): Promise<StateRecord[]> {
  const latest = new Map<string, { readonly at: number; readonly repair: StateRecord | null }>();
  for await (const stored of records) {
    const record = parseGroupRecord(stored);
    if (record?.kind !== "offset") continue;
    const {
      key: { group, partition, topic },
      value,
    } = record;
    const name = `${topic} ${partition} ${group}`;
    if (stored.offset < (latest.get(name)?.at ?? -1)) continue;
    const offset = endOf(topic, partition);
    let repair: StateRecord | null = null;
    if (value !== null && value.offset > offset) {
      const moved = { ...offsetOfRecord(value, stored.offset), offset, leaderEpoch: -1 };
      repair = offsetRecord(group, topic, partition, plan.image.topic(topic) === undefined ? null : moved);
    }
    latest.set(name, { at: stored.offset, repair });
  }
  return [...latest.values()].flatMap(({ repair }) => repair ?? []);
}

/** Clamps the acknowledgements of share groups to the log end, like `offsetsWithinLogs`. */
async function sharesWithinLogs({ endOf, plan }: RepairContext, records: Records): Promise<StateRecord[]> {
  const states = new Map<string, { readonly key: ShareKey; readonly state: ShareState | null }>();
  for await (const stored of records) {
    const record = parseShareRecord(stored);
    if (record === null) continue;
    const name = shareKeyText(record.key);
    const before = states.get(name)?.state ?? null;
    if (record.kind === "snapshot") states.set(name, record);
    else if (before !== null) {
      const startOffset = Math.max(before.startOffset, record.update.startOffset) as Offset;
      const spans = combineSpans(before.spans, record.update.spans, startOffset);
      states.set(name, { key: record.key, state: { ...before, startOffset, spans } });
    }
  }
  return [...states.values()].flatMap(({ key, state }) => {
    const topic = plan.image.topicById(key.topicId);
    if (state === null || topic === undefined) return [];
    const end = endOf(topic.name, key.partition);
    if (state.startOffset <= end && state.spans.every(({ last }) => last < end)) return [];
    return snapshotRecord(key, {
      ...state,
      snapshotEpoch: state.snapshotEpoch + 1,
      startOffset: Math.min(state.startOffset, end) as Offset,
      deliveryCompleteCount: UNINITIALIZED,
      spans: state.spans
        .filter(({ first }) => first < end)
        .map((span) => ({ ...span, last: Math.min(span.last, end - 1) as Offset })),
    });
  });
}
