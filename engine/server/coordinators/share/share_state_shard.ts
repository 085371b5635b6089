import { SetMap } from "../../../core/base/set_map.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { writeInTurns } from "../runtime/bulk_writes.ts";
import type { RecordWalk } from "../runtime/bulk_writes.ts";
import type { Shard } from "../runtime/shard.ts";
import type { RecordContext, StateMachine, StateRecord } from "../runtime/state_machine.ts";
import type { StateMemory } from "../../../io/state_memory.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import { RecordState } from "./in_flight.ts";
import type { StoredSpan } from "./in_flight.ts";
import { parseShareRecord, snapshotRecord, stateTombstone, updateRecord } from "./share_records.ts";
import type { ShareRecord } from "./share_records.ts";
import { UNINITIALIZED, combineSpans, shareKeyText } from "./share_state.ts";
import type { ShareKey, ShareState } from "./share_state.ts";

/** A change of one share partition's state. */
export interface ShareWrite {
  /** UNINITIALIZED: whichever it is. */
  readonly stateEpoch: number;
  /** UNINITIALIZED: whichever it is. */
  readonly leaderEpoch: number;
  /** UNINITIALIZED: it stays. */
  readonly startOffset: Offset;
  readonly deliveryCompleteCount: number;
  readonly spans: readonly StoredSpan[];
}

/** Why something was not done. */
export interface Refusal {
  readonly errorCode: ErrorCode;
  readonly message: string | null;
}

export interface ShardSettings {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memory: StateMemory;
  image(): MetadataImage;
  updatesPerSnapshot(): number;
  coldSnapshotMs(): number;
}

const SLOT_BYTES = 500;
const SPAN_BYTES = 72;

/** Estimates the memory. The group's id is in the key, and in its text. */
function slotBytes(slot: Pick<Slot, "key" | "state"> | undefined): number {
  return slot === undefined ? 0 : SLOT_BYTES + 2 * slot.key.groupId.length + SPAN_BYTES * slot.state.spans.length;
}

interface Slot {
  readonly key: ShareKey;
  state: ShareState;
  /** Updates since the last snapshot. */
  updateCount: number;
  /** Of the last snapshot in the log: what stands before it says nothing new. */
  snapshotOffset: number;
}

/**
 * ShareStateShard: the share partitions whose state one partition of `__share_group_state` holds.
 *
 *   log   | snapshot | update | update | ... | snapshot | update |      of each share partition, mixed
 *                                             ^ the log may begin at the earliest of these
 *
 * Invariants:
 *  S1  a state is that of its last snapshot, with the updates behind it applied
 *  S2  leader and state epoch of a share partition never go back
 *  S3  no write moves the start offset back, or makes a record available that is done
 *
 * Owner: a Coordinator. Errors: none; a damaged record is told and left out. Plans change nothing.
 */
export class ShareStateShard implements StateMachine {
  readonly #shard: Shard<ShareStateShard>;
  readonly #settings: ShardSettings;
  readonly #slots = new Map<string, Slot>();
  /** The keys of `#slots`. */
  readonly #byTopic = new SetMap<Uuid, string>();
  #lastTombstone = 0;
  #bytes = 0;
  #untrack: Cancel = () => {};

  constructor(shard: Shard<ShareStateShard>, settings: ShardSettings) {
    this.#shard = shard;
    this.#settings = settings;
  }

  find(key: ShareKey): ShareState | null {
    return this.#slots.get(shareKeyText(key))?.state ?? null;
  }

  get stateCount(): number {
    return this.#slots.size;
  }

  /** Records below this offset can go. */
  get redundantBelow(): number {
    let offset = Infinity;
    for (const { snapshotOffset } of this.#slots.values()) offset = Math.min(offset, snapshotOffset);
    return offset === Infinity ? this.#lastTombstone : offset;
  }

  // StateMachine

  replay(record: StateRecord, { offset }: RecordContext): void {
    const parsed = this.#parse(record, offset);
    if (parsed === null) return;
    const text = shareKeyText(parsed.key);
    this.#bytes -= slotBytes(this.#slots.get(text));
    this.#apply(parsed, text, offset);
    this.#bytes += slotBytes(this.#slots.get(text));
  }

  #apply(parsed: ShareRecord, text: string, offset: number): void {
    const slot = this.#slots.get(text);
    if (slot === undefined) this.#byTopic.add(parsed.key.topicId, text);
    if (parsed.kind === "snapshot") {
      if (parsed.state === null) {
        this.#slots.delete(text);
        this.#byTopic.delete(parsed.key.topicId, text);
        this.#lastTombstone = offset;
        return;
      }
      const state = notBack(parsed.state, slot?.state); // S2
      this.#slots.set(text, { key: parsed.key, state, updateCount: 0, snapshotOffset: offset });
      return;
    }
    const known = slot ?? { key: parsed.key, state: NOTHING, updateCount: 0, snapshotOffset: offset };
    const { update } = parsed;
    const startOffset = update.startOffset === UNINITIALIZED ? known.state.startOffset : update.startOffset;
    known.state = {
      ...known.state,
      startOffset,
      leaderEpoch: Math.max(known.state.leaderEpoch, update.leaderEpoch),
      deliveryCompleteCount: update.deliveryCompleteCount,
      spans: combineSpans(known.state.spans, update.spans, startOffset),
    };
    known.updateCount++;
    this.#slots.set(text, known);
  }

  endTransaction(): void {}

  loaded(): void {
    this.#untrack = this.#settings.memory.track("share_partitions", () => this.#bytes);
    const tombstones = this.#slots.values().map(({ key }) => (this.#isTopic(key.topicId) ? null : stateTombstone(key)));
    // A failure unloads the shard, which is told where it happens.
    writeInTurns(this.#shard, tombstones).catch(() => {});
  }

  unloaded(): void {
    this.#untrack();
  }

  // Plans: the records that do what is asked, or why it is not done.

  /** FENCED_STATE_EPOCH: somebody has begun with a later state epoch. */
  planInitialize(key: ShareKey, stateEpoch: number, startOffset: Offset): readonly StateRecord[] | Refusal {
    const known = this.find(key);
    const refusal = refusePartition(key) ?? this.#fence(known, stateEpoch, UNINITIALIZED)
      ?? this.#refuseUnknown(key);
    if (refusal !== null) return refusal;
    // A group coordinator repeats this request after a failover, when members may have consumed already.
    if (startOffset === UNINITIALIZED && known?.stateEpoch === stateEpoch) return [];
    const addedBytes = known === null ? slotBytes({ key, state: NOTHING }) : 0;
    const full = this.#settings.memory.admit("share_partitions", addedBytes);
    if (full !== null) return { errorCode: full.errorCode, message: full.message };
    const nowMs = this.#settings.clock.wallMs();
    return [snapshotRecord(key, {
      snapshotEpoch: known === null ? 0 : known.snapshotEpoch + 1,
      stateEpoch,
      // No leader has written it, which `rewindToLog` must be able to tell.
      leaderEpoch: queueOf(key.groupId) === null ? 0 : UNINITIALIZED,
      startOffset,
      deliveryCompleteCount: startOffset === UNINITIALIZED ? UNINITIALIZED : 0,
      createdMs: nowMs,
      writtenMs: nowMs,
      spans: [],
    })];
  }

  planWrite(key: ShareKey, write: ShareWrite): readonly StateRecord[] | Refusal {
    const refusal = refusePartition(key);
    if (refusal !== null) return refusal;
    const slot = this.#slots.get(shareKeyText(key));
    if (slot === undefined) return uninitialized("Write");
    return this.#fence(slot.state, write.stateEpoch, write.leaderEpoch) ?? this.#refuseUnknown(key)
      ?? [this.#changeRecord(slot, onlyForward(write, slot.state), slot.state.leaderEpoch)];
  }

  /** A new leader epoch is stored, so that who works with an older one is fenced. */
  planRead(key: ShareKey, leaderEpoch: number): readonly StateRecord[] | Refusal {
    const refusal = refusePartition(key);
    if (refusal !== null) return refusal;
    const slot = this.#slots.get(shareKeyText(key));
    if (slot === undefined) return uninitialized("Read");
    const { state } = slot;
    const fenced = this.#fence(state, UNINITIALIZED, leaderEpoch) ?? this.#refuseUnknown(key);
    if (fenced !== null) return fenced;
    if (leaderEpoch === UNINITIALIZED || leaderEpoch === state.leaderEpoch) return [];
    const { deliveryCompleteCount, startOffset, stateEpoch } = state;
    const write = { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, spans: [] };
    return [this.#changeRecord(slot, write, leaderEpoch)];
  }

  /** Deleting what is not there is done. */
  planDelete(key: ShareKey): readonly StateRecord[] | Refusal {
    const refusal = refusePartition(key) ?? this.#refuseUnknown(key);
    if (refusal !== null) return refusal;
    return this.find(key) === null ? [] : [stateTombstone(key)];
  }

  /** Null: it may be asked for. */
  refuseSummary(key: ShareKey): Refusal | null {
    return refusePartition(key) ?? this.#refuseUnknown(key);
  }

  /**
   * What does not change would hold its snapshot, and all that stands behind it, in the log for ever: it is
   * written again.
   */
  *planColdSnapshots(): RecordWalk {
    // Nothing has changed since all of them were written again: they stay where they are.
    let areAllCold = true;
    for (const { state, updateCount } of this.#slots.values()) {
      areAllCold = state.createdMs !== state.writtenMs && updateCount === 0;
      if (!areAllCold) break;
      yield null;
    }
    if (areAllCold) return;
    const nowMs = this.#settings.clock.wallMs();
    const coldMs = this.#settings.coldSnapshotMs();
    for (const { key, state } of this.#slots.values()) {
      if (nowMs - state.writtenMs < coldMs) yield null;
      else yield snapshotRecord(key, { ...state, snapshotEpoch: state.snapshotEpoch + 1, writtenMs: nowMs });
    }
  }

  /** States of topics that were deleted. */
  *planTopicsGone(topicIds: readonly Uuid[]): RecordWalk {
    for (const topicId of topicIds) {
      for (const text of this.#byTopic.get(topicId)) yield stateTombstone(this.#slots.get(text)!.key);
      yield null;
    }
  }

  #changeRecord({ key, state, updateCount }: Slot, write: ShareWrite, leaderEpoch: number): StateRecord {
    const { deliveryCompleteCount } = write;
    if (updateCount < this.#settings.updatesPerSnapshot()) {
      const { snapshotEpoch } = state;
      const spans = combineSpans([], write.spans, write.startOffset);
      return updateRecord(key, { ...write, snapshotEpoch, leaderEpoch, spans });
    }
    const startOffset = write.startOffset === UNINITIALIZED ? state.startOffset : write.startOffset;
    const nowMs = this.#settings.clock.wallMs();
    return snapshotRecord(key, {
      snapshotEpoch: state.snapshotEpoch + 1,
      stateEpoch: state.stateEpoch,
      leaderEpoch,
      startOffset,
      deliveryCompleteCount,
      createdMs: nowMs,
      writtenMs: nowMs,
      spans: combineSpans(state.spans, write.spans, startOffset),
    });
  }

  #fence(known: ShareState | null, stateEpoch: number, leaderEpoch: number): Refusal | null {
    if (known === null) return null;
    if (leaderEpoch !== UNINITIALIZED && known.leaderEpoch > leaderEpoch) {
      return refusal(ErrorCode.FENCED_LEADER_EPOCH, "The leader epoch is older than the last one.");
    }
    if (stateEpoch !== UNINITIALIZED && known.stateEpoch > stateEpoch) {
      return refusal(ErrorCode.FENCED_STATE_EPOCH, "The state epoch is older than the last one.");
    }
    return null;
  }

  #refuseUnknown({ partition, topicId }: ShareKey): Refusal | null {
    if (this.#settings.image().topicById(topicId)?.partitions[partition] !== undefined) return null;
    return refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "There is no such topic or partition.");
  }

  #isTopic(topicId: Uuid): boolean {
    return this.#settings.image().topicById(topicId) !== undefined;
  }

  #parse(record: StateRecord, offset: number): ShareRecord | null {
    try {
      return parseShareRecord(record);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const fields = { partition: this.#shard.index, offset, reason: error.message };
      this.#settings.logger.error("a record of the share state topic is damaged and was left out", fields);
      return null;
    }
  }
}

const NOTHING: ShareState = {
  snapshotEpoch: 0,
  stateEpoch: 0,
  leaderEpoch: UNINITIALIZED,
  startOffset: UNINITIALIZED as Offset,
  deliveryCompleteCount: UNINITIALIZED,
  createdMs: 0 as ShareState["createdMs"],
  writtenMs: 0 as ShareState["writtenMs"],
  spans: [],
};

function notBack(state: ShareState, known: ShareState | undefined): ShareState {
  if (known === undefined) return state;
  return {
    ...state,
    leaderEpoch: Math.max(state.leaderEpoch, known.leaderEpoch),
    stateEpoch: Math.max(state.stateEpoch, known.stateEpoch),
  };
}

/** S3: a write that its sender gave up on a broken network may arrive after those that followed it. */
function onlyForward(write: ShareWrite, known: ShareState): ShareWrite {
  const { deliveryCompleteCount, startOffset } = known;
  const spans = withoutRevivals(write.spans, known.spans);
  const isLate = write.startOffset !== UNINITIALIZED && write.startOffset < startOffset;
  if (isLate) return { ...write, spans, startOffset, deliveryCompleteCount };
  if (write.startOffset !== startOffset) return { ...write, spans };
  return { ...write, spans, deliveryCompleteCount: Math.max(deliveryCompleteCount, write.deliveryCompleteCount) };
}

/** With a span that is left out only a delivery goes uncounted, as when a leader dies. */
function withoutRevivals(changes: readonly StoredSpan[], known: readonly StoredSpan[]): StoredSpan[] {
  const done = known.filter(({ state }) => state >= RecordState.ACKNOWLEDGED);
  let at = 0;
  return changes.toSorted((one, other) => one.first - other.first).filter(({ first, last, state }) => {
    while (at < done.length && done[at]!.last < first) at++;
    return state >= RecordState.ACKNOWLEDGED || at === done.length || done[at]!.first > last;
  });
}

function refusePartition({ partition }: ShareKey): Refusal | null {
  if (partition >= 0) return null;
  return refusal(ErrorCode.INVALID_REQUEST, "The partition id cannot be a negative number.");
}

function uninitialized(operation: string): Refusal {
  const message = `${operation} operation on uninitialized share partition not allowed.`;
  return refusal(ErrorCode.INVALID_REQUEST, message);
}

function refusal(errorCode: ErrorCode, message: string): Refusal {
  return { errorCode, message };
}
