/**
 * Removes the bytes of a replica's erased records from its files.
 *
 * The key index holds the pending erasures, and forgets them last, so a crash at any point repeats the purge. An index
 * that is built anew finds them all in the log again.
 */
import type { Store } from "../../cluster/store/store.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { AwakeTime } from "../../io/async/awake_time.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { CleaningAborted } from "../../storage/cleaner/clean_pace.ts";
import type { CleaningPace } from "../../storage/cleaner/clean_pace.ts";
import { purgeSegments, withSmallerBefore } from "../../storage/cleaner/purge_segments.ts";
import { RecordMoves } from "../../storage/cleaner/record_moves.ts";
import { deletedBytesOf } from "../../storage/cleaner/trim_front.ts";
import { Erasures } from "../../storage/erasure/erasures.ts";
import { DeletedKeys } from "../../storage/log/deleted_keys.ts";
import type { Log } from "../../storage/log/log.ts";
import type { RemotePart, RemotePurge } from "../../storage/partition/remote_part.ts";
import type { SealedSegment } from "../../storage/segment/sealed_segment.ts";
import type { IndexState } from "../keys/index_state.ts";
import type { KeyIndex } from "../keys/key_index.ts";
import { erasedEndOf, isErasureEntry } from "../keys/own_entries.ts";
import type { EntryChange } from "../keys/runs/merge.ts";
import { CorruptIndex } from "../keys/runs/run_store.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { Reclaimer } from "../space/reclaimer.ts";
import { findErased } from "./find_erased.ts";

/** For an open transaction, or a follower that is behind. */
export const STABLE_MS_MAX = 5_000;
const RETRY_MS = 100;
/** For a compaction, a repair or a move of the log. */
const BUSY_MS_MAX = 600_000;

export interface PurgeOutcome {
  /** Why some bytes are left. */
  readonly left: readonly string[];
  readonly rewrittenBytes: number;
}

export interface PurgeContext {
  readonly store: Store;
  readonly reclaimer: Reclaimer;
  readonly lifetime: Lifetime;
}

type OffsetRange = readonly [from: number, to: number];

/** Never rejects but for a bug. */
export async function purge(context: PurgeContext, target: OwnedPartition): Promise<PurgeOutcome> {
  const run = new Purge(context, target);
  await run.attempt(() => run.all());
  return { left: [...run.left], rewrittenBytes: run.rewrittenBytes };
}

/** Resolves when the records below `offset` are committed or aborted, or after STABLE_MS_MAX. */
export async function untilStable({ lifetime, store }: PurgeContext, { partition }: OwnedPartition, offset: number) {
  const waited = new AwakeTime(store.clock);
  while (partition.lastStableOffset < offset && !lifetime.isStopped && !waited.hasPassed(STABLE_MS_MAX)) {
    const progress = Promise.withResolvers<void>();
    await lifetime.within(RETRY_MS, progress.promise).finally(partition.wait({ onProgress: progress.resolve }));
  }
}

export function heldBack({ name, partition }: OwnedPartition): string {
  const cause = partition.isFollowing ? "an open transaction or replication" : "an open transaction";
  return `${cause} holds ${name} back at offset ${partition.lastStableOffset}: see \`millrace transactions\``;
}

class Purge {
  readonly left = new Set<string>();
  rewrittenBytes = 0;
  readonly #context: PurgeContext;
  readonly #target: OwnedPartition;
  readonly #log: Log;
  readonly #startOffset: number;
  readonly #moves = new RecordMoves();
  /** Their index entries have to change. */
  readonly #done: OffsetRange[] = [];
  /** The next attempt has to find the erased records again. */
  #keepsEntries = false;
  #swapCount = 0;

  constructor(context: PurgeContext, target: OwnedPartition) {
    this.#context = context;
    this.#target = target;
    this.#log = target.partition.log;
    this.#startOffset = this.#log.logStartOffset;
  }

  async all(): Promise<void> {
    const index = await this.#target.whenIndex();
    await index.catchUp();
    const ledger = index.state?.ledger;
    if (ledger?.dueSinceMs === Infinity) return;
    // An index that is rebuilt afterwards lacks the erasures that retention has deleted.
    const earlier = new Erasures(ledger?.pending.notes);
    await this.attempt(() => this.#dropDeleted(earlier));
    await index.whilePurging(async (state) => {
      await this.attempt(() => this.#purge(index, state), state);
      return this.#swapCount;
    });
  }

  /** Resolves to false if the step has failed, which `left` then explains. */
  async attempt(step: () => Promise<unknown>, state?: IndexState): Promise<boolean> {
    try {
      await step();
      return true;
    } catch (error) {
      if (error instanceof CorruptIndex && state !== undefined) state.runs.isCorrupt = true;
      // A reader of the index reports a close in this way.
      const isExpected = [KafkaError, CleaningAborted, CorruptIndex].some((kind) => error instanceof kind);
      if (!isExpected && !this.#context.lifetime.isStopped && this.#log.isOpen) throw error;
      this.left.add((error as Error).message);
      return false;
    }
  }

  /** Deleted records may still be in a segment, where the index does not know them. */
  async #dropDeleted(erasures: Erasures): Promise<void> {
    const log = this.#log;
    const { reclaimer, store } = this.#context;
    const reclaim = () => this.#remote?.deleteLocal() ?? reclaimer.reclaimNow(this.#target.partition);
    await reclaim();
    this.#requireOpen();
    if (deletedBytesOf(log, store.environment.scanner) > 0) {
      if (log.sealedSegments.length === 0) await log.roll();
      await reclaim();
      await this.#whenFree(() => store.trimFront(log));
    }
    await DeletedKeys.of(log, store.environment).forget(erasures);
  }

  async #purge(index: KeyIndex, state: IndexState): Promise<void> {
    const log = this.#log;
    const { store } = this.#context;
    using remote = (await this.#remote?.beginPurge()) ?? null;
    const pending = new Erasures(state.ledger.pending.notes);
    const indexedTo = state.endOffset;
    const end = remote === null ? indexedTo : Math.min(indexedTo, await remote.firstKept(pending));
    const erasures = end === indexedTo ? pending : new Erasures(pending.notes.filter(({ offset }) => offset < end));
    if (erasures.isEmpty && !pending.isEmpty) {
      return void this.left.add(`the leader of ${this.#target.name} has to purge the tiered segments first`);
    }
    const found = await findErased(state, erasures, log, store.clock);
    // The index does not know the records below the log start.
    if ((await this.#hasErasedFront(erasures)) || log.logStartOffset > this.#startOffset) {
      for (const { baseOffset } of log.readableSegments) {
        if (baseOffset < log.logStartOffset) found.getOrInsert(baseOffset, log.logStartOffset);
      }
    }
    this.#requireOpen();
    if (found.has(log.activeBaseOffset)) await log.roll();
    this.#done.push([0, log.logStartOffset]);
    if (remote !== null) await this.#purgeRemote(remote, erasures, found);
    const reasonCount = this.left.size;
    await this.#purgeLocal(index, state, erasures, found);
    if (remote !== null && this.left.size === reasonCount) {
      await this.attempt(() => remote.finish(reasonCount === 0 ? end : null));
    }
    await this.attempt(async () => {
      this.#requireOpen();
      await log.retention.removeDeletedFiles();
      await DeletedKeys.of(log, store.environment).forget(erasures);
      await log.compaction.wipeJournal();
    });
    const isComplete = this.left.size === 0;
    await this.#purgeIndex(state, erasures, isComplete ? end : 0);
    if (isComplete) state.ledger.purged(end, store.clock.wallMs());
  }

  /** The log may begin inside a batch. */
  async #hasErasedFront(erasures: Erasures): Promise<boolean> {
    const { logStartOffset, readableSegments } = this.#log;
    if (erasures.isEmpty || (readableSegments[0]?.baseOffset ?? Infinity) >= logStartOffset) return false;
    const reader = this.#target.newReader(new AbortController().signal, "replica");
    for await (const { baseOffset } of reader.batches({ maxBytes: 1, isolation: "uncommitted" }, false)) {
      return baseOffset < logStartOffset;
    }
    return false;
  }

  /** Null unless the log is tiered. */
  get #remote(): RemotePart | null {
    const { name, partition } = this.#target;
    if (!this.#log.config.remoteStorageEnable) return null;
    if (partition.remote !== null) return partition.remote;
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `${name} is tiered, and was opened without its store`);
  }

  /** Only the index knows which copies are affected, and it could not be rebuilt from segments that are purged. */
  async #purgeRemote(remote: RemotePurge, erasures: Erasures, found: Map<number, number>): Promise<void> {
    this.#keepsEntries = !(await this.attempt(() => remote.purgeCopies(erasures, found)));
    this.rewrittenBytes += remote.rewrittenBytes;
    if (!this.#keepsEntries) return void this.#done.push([0, this.#log.localStartOffset]);
    for (const [from, to] of found) if (to <= remote.copiedUpTo) found.delete(from);
  }

  async #purgeLocal(index: KeyIndex, state: IndexState, erasures: Erasures, found: Map<number, number>): Promise<void> {
    const log = this.#log;
    const { store } = this.#context;
    const segments = log.sealedSegments.filter(({ baseOffset }) => found.has(baseOffset));
    await untilStable(this.#context, this.#target, segments.at(-1)?.nextOffset ?? 0);
    await index.catchUp();
    state.flushEarly();
    // A segment's batches have to match those of its copy.
    const joinsEmptyBatches = store.peers === null && !log.config.remoteStorageEnable;
    const task = { log, environment: store.environment, erasures, joinsEmptyBatches };
    let from = 0;
    for (const segment of segments) {
      if (segment.nextOffset > state.endOffset) return void this.left.add(heldBack(this.#target));
      const rewrite = async (pace: CleaningPace): Promise<void> => {
        if (!log.sealedSegments.includes(segment)) return this.#requireDeleted(segment);
        const group = await withSmallerBefore(log, store.environment, segment, from).catch(() => [segment]);
        const purged = await purgeSegments({ ...task, pace }, group);
        this.#done.push([group[0]!.baseOffset, segment.nextOffset]);
        if (purged === null) return;
        this.#moves.append(purged.moves);
        this.rewrittenBytes += purged.sizeBytes;
        this.#swapCount++;
      };
      await this.attempt(() => this.#whenFree(() => store.rewrite(log, rewrite)));
      from = segment.nextOffset;
    }
  }

  /** Compaction and repairs replace segments, and the records may be in the new ones. */
  #requireDeleted({ nextOffset }: SealedSegment): void {
    if (nextOffset <= Math.max(this.#log.logStartOffset, this.#log.localStartOffset)) return;
    this.left.add(`${this.#target.name} was compacted or repaired during the purge: try again`);
  }

  /** Erasures below `purgedBelow` are forgotten. */
  async #purgeIndex(state: IndexState, erasures: Erasures, purgedBelow: number): Promise<void> {
    const done = this.#done;
    const isDone = (offset: number): boolean =>
      purgedBelow > 0 || (!this.#keepsEntries && done.some(([a, b]) => a <= offset && offset < b));
    const change: EntryChange = (key, location) => {
      const { length, offset, position } = location;
      if (isErasureEntry(key) ? offset < purgedBelow : offset < erasedEndOf(erasures, key) && isDone(offset))
        return null;
      const shift = length === 0 ? 0 : this.#moves.shiftOf(offset);
      return shift === 0 ? location : { ...location, position: Math.max(0, position + shift) };
    };
    const offsets = purgedBelow === 0 ? [] : erasures.notes.map(({ offset }): OffsetRange => [offset, offset + 1]);
    const ranges = [...done, ...offsets];
    state.flushEarly();
    await state.runs.rewrite(
      ({ firstOffset, lastOffset }) => ranges.some(([from, to]) => from <= lastOffset && firstOffset < to),
      change,
    );
  }

  /** `step` resolves to false while the cleaner has the log. */
  async #whenFree(step: () => Promise<boolean>): Promise<void> {
    const { lifetime, store } = this.#context;
    for (const waited = new AwakeTime(store.clock); ; await lifetime.sleep(RETRY_MS)) {
      this.#requireOpen();
      if (await step()) return;
      if (!waited.hasPassed(BUSY_MS_MAX)) continue;
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${this.#target.name} is being compacted, repaired or moved`);
    }
  }

  #requireOpen(): void {
    if (this.#log.isOpen && !this.#context.lifetime.isStopped) return;
    throw new CleaningAborted(`${this.#target.name} was closed or truncated during the purge: try again`);
  }
}
