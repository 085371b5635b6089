/** A partition's leader erases the streams whose time has come. */
import { partitionOfKey } from "../../cluster/client/partitioner.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { plainBatch, sizeOfRecord } from "../../core/model/records.ts";
import type { RecordInput } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import {
  EXPIRY,
  RENEWAL,
  companionKey,
  companionRecord,
  expiryOf,
  renewalMsOf,
  streamOf,
} from "../../storage/erasure/companions.ts";
import { erasureRecord } from "../../storage/erasure/erasure_record.ts";
import { SearchKey, bytesOf } from "../keys/index_part.ts";
import type { LatestOfKey } from "../keys/index_part.ts";
import type { IndexState } from "../keys/index_state.ts";
import type { KeyIndex } from "../keys/key_index.ts";
import { dueEntriesFrom, dueOfEntry } from "../keys/own_entries.ts";
import type { RecordLocation } from "../keys/record_location.ts";
import { askIndex, storedPages } from "../keys/stored_pages.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { PurgeContext } from "./purge.ts";

/** A writer's clock may be this far behind the leader's. */
const CLOCK_SLACK_MS = 1_000;
const COMMIT_MS_MAX = 5_000;
/** For the batch's header, and the deltas that `sizeOfRecord` leaves out. */
const BATCH_SHARE = 0.8;
const ALONE = { wantsText: false, upcoming: [] };

/** A record to append, provided that these keys still have these last offsets. */
interface Step {
  readonly input: RecordInput;
  readonly conditions: readonly (readonly [key: SearchKey, offset: number | undefined])[];
}

/**
 * After a long downtime, which looks like a wrong clock, the time that retention believes is behind the one that the
 * clock shows. The shown time counts for an expiry that was set since, by that same clock.
 */
export type ExpiryTime = "believed" | "shown";

/** The time by which some stream may have expired. */
export function dueTimeOf({ store }: PurgeContext, { ledger }: IndexState): ExpiryTime | null {
  const { expiry } = store.environment;
  const [believedMs, heldMs] = [expiry.earliestMs(), expiry.heldBackMs()];
  if (ledger.earliestExpiryMs.believed <= believedMs) return "believed";
  return heldMs > 0 && ledger.earliestExpiryMs.shown <= believedMs + heldMs ? "shown" : null;
}

/** Rejects with KafkaError and CorruptIndex. */
export async function expireStreams(
  context: PurgeContext,
  target: OwnedPartition,
  index: KeyIndex,
  state: IndexState,
  time: ExpiryTime,
): Promise<void> {
  const [{ lifetime, store }, { earliestExpiryMs: earliest }] = [context, state.ledger];
  const [fromMs, believedMs] = [earliest[time], store.environment.expiry.earliestMs()];
  const nowMs = believedMs + (time === "shown" ? store.environment.expiry.heldBackMs() : 0);
  const moment = { nowMs, setAfterMs: time === "shown" ? believedMs : -Infinity };
  // An entry that was acted on counts until the next sweep finds it replaced, because its append may be lost.
  const keep = (atMs: number): void => void (earliest[time] = Math.min(earliest[time], atMs));
  earliest[time] = Infinity;
  try {
    for await (const entries of storedPages(state, dueEntriesFrom(fromMs), store.clock)) {
      if (lifetime.isStopped || !target.partition.isLed) return keep(fromMs);
      const steps: Step[] = [];
      const later = entries.find(([key]) => dueOfEntry(key).atMs > nowMs);
      for (const entry of later === undefined ? entries : entries.slice(0, entries.indexOf(later))) {
        const step = await planStep(context, target, index, state, entry, moment);
        if (step !== null && steps.push(step) === 1) keep(dueOfEntry(entry[0]).atMs);
      }
      while (steps.length > 0) await append(context, target, index, steps);
      if (later !== undefined) return keep(dueOfEntry(later[0]).atMs);
    }
  } catch (error) {
    keep(fromMs);
    throw error;
  }
}

/** Null if the expiry has been replaced or erased, or was set too early to count. */
async function planStep(
  { store }: PurgeContext,
  target: OwnedPartition,
  index: KeyIndex,
  state: IndexState,
  [entry, { offset, timestamp }]: LatestOfKey,
  { nowMs, setAfterMs }: { readonly nowMs: number; readonly setAfterMs: number },
): Promise<Step | null> {
  const companion = new SearchKey(bytesOf(dueOfEntry(entry).companion));
  const location = await askIndex(() => state.latest(companion));
  const record = location?.offset === offset ? await index.fetch(location, ALONE) : null;
  const expiry = record && expiryOf(record.value);
  if (expiry === null || expiry.id !== state.ledger.id) return null;
  const { after, at, id } = expiry;
  if ((after === undefined ? timestamp : at - after) <= setAfterMs) return null;
  const key = new SearchKey(bytesOf(streamOf(companion.binary)));
  const erasure = erasureRecord({ id, key: key.binary });
  if (after === undefined) return { input: erasure, conditions: [[companion, offset]] };
  if (isWrittenElsewhere(store, target, key, expiry.partitions)) return null;
  const renewals = new SearchKey(bytesOf(companionKey(key.binary, RENEWAL)));
  const [last, renewal] = await askIndex(() => [state.latest(key), state.latest(renewals)] as const);
  const conditions = [
    [companion, offset],
    [key, last?.offset],
    [renewals, renewal?.offset],
  ] as const;
  const [sinceMs, clockMs] = [at - renewalMsOf(after), store.environment.expiry.scheduleMs()];
  const endAfter = (write: RecordLocation | null, ms: number): number => {
    if (write === null || write.offset < offset) return at;
    // The writer chooses the timestamp. All that is certain is that it wrote between the expiry and now.
    const isPlausible = write.timestamp >= sinceMs - CLOCK_SLACK_MS && write.timestamp <= clockMs;
    return Math.max(at, (isPlausible ? write.timestamp : clockMs) + ms);
  };
  const renewedMs = Math.max(endAfter(last, after), endAfter(renewal, renewalMsOf(after)));
  const input = renewedMs <= nowMs ? erasure : companionRecord(key.bytes, EXPIRY, { ...expiry, at: renewedMs });
  return { input, conditions };
}

/** With added partitions, silence in this one no longer shows that the stream is idle. */
function isWrittenElsewhere(
  { image }: PurgeContext["store"],
  { partition }: OwnedPartition,
  key: SearchKey,
  partitions: number | undefined,
): boolean {
  const count = image.topicById(partition.topicId)?.partitions.length ?? 0;
  return count !== (partitions ?? count) && partitionOfKey(key.bytes, count) !== partition.index;
}

/** Takes the steps of one batch off the list. Like any conditional write, it verifies and appends without a wait. */
async function append({ lifetime, store }: PurgeContext, target: OwnedPartition, index: KeyIndex, steps: Step[]) {
  const { partition } = target;
  const { maxMessageBytes, segmentBytes } = partition.log.config;
  const inputs: RecordInput[] = [];
  for (let freeBytes = Math.min(maxMessageBytes, segmentBytes) * BATCH_SHARE; steps.length > 0;) {
    if ((freeBytes -= sizeOfRecord(steps[0]!.input, inputs.length)) < 0 && inputs.length > 0) break;
    const { conditions, input } = steps.shift()!;
    const holds = conditions.every(([key, offset]) => {
      const status = index.statusOf(key, true, null);
      return status !== null && status.location?.offset === offset;
    });
    if (holds) inputs.push(input);
  }
  if (inputs.length === 0) return;
  if (partition.lacksReplicas) {
    throw new KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS, "fewer replicas are in sync than min.insync.replicas");
  }
  const result = partition.append([plainBatch(inputs, store.clock.wallMs(), scans().crc32c)], "client");
  if (!result.ok) throw new KafkaError(result.errorCode, result.message);
  await lifetime.within(COMMIT_MS_MAX, partition.committed(result));
}
