import type { Uuid } from "../../core/base/uuid.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { ObjectStoreError } from "../../io/object_store.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { Log } from "../../storage/log/log.ts";
import type { RemoteStart } from "../../storage/log/remote_start.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { RECOVERY_EPOCHS } from "../metadata/configs/tiered_topics.ts";
import type { Catalog } from "./catalog/catalog.ts";
import type { Downloads } from "./reads/downloads.ts";
import { Job } from "./job.ts";
import { locationText } from "./ownership/owner_file.ts";
import { findStoredEnd } from "./objects/stored_end.ts";
import { onlyKafkaErrors } from "./tier_context.ts";
import type { TierContext } from "./tier_context.ts";
import { emptyBatch } from "../../storage/segment/empty_batch.ts";
import { stampBatch } from "../../core/model/record_batch.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { SALVAGE_NOTE_FILE, formatSalvageNote, readSalvageNote } from "../../storage/log/salvage_note.ts";

export interface EmptyLeaderParts {
  readonly context: TierContext;
  readonly catalog: Catalog;
  readonly downloads: Downloads;
  readonly directory: LogDirectories;
  /** The topic has a partition that may be opened now. */
  readonly released: (topicId: Uuid) => void;
}

interface Held {
  readonly log: Log;
  readonly leaderEpoch: LeaderEpoch;
  readonly job: Job;
  /** Settles after the first attempt, with the reason of its failure. */
  readonly tried: PromiseWithResolvers<string | null>;
}

/**
 * EmptyLeaders: keeps a tiered partition offline if its leader has no log, after a lost directory or a recovery, until
 * the log continues after the records in the store. Otherwise their offsets would be reused.
 *
 * Owner: the Tier. Errors: none; failures are retried and reported in `problems`.
 */
export class EmptyLeaders {
  readonly #parts: EmptyLeaderParts;
  readonly #held = new Map<string, Held>();
  readonly #rewriting = new Set<string>();
  /** The leader epoch in which a log was found to be rightly empty. */
  readonly #cleared = new WeakMap<Log, number>();
  #firstImage: MetadataImage | null = null;

  constructor(parts: EmptyLeaderParts) {
    this.#parts = parts;
  }

  /** While this is true, no other code may open the log. */
  isRewriting(topicId: Uuid, index: number): boolean {
    return this.#rewriting.has(keyOf(topicId, index));
  }

  /** Whether the log may not be served yet. Begins the search if so. */
  holds(log: Log): boolean {
    const leaderEpoch = this.#epochIfEmptyLeader(log);
    if (leaderEpoch === null || this.#cleared.get(log) === leaderEpoch) return false;
    const key = keyOf(log.topicId, log.partition);
    const known = this.#held.get(key);
    if (known?.log === log && known.leaderEpoch === leaderEpoch) return true;
    const job = new Job(this.#parts.context, { topic: log.topic, partition: log.partition }, () => this.#attempt(held));
    const held: Held = { log, leaderEpoch, job, tried: Promise.withResolvers() };
    this.#held.set(key, held);
    job.tick(0);
    return true;
  }

  /** Resolves to null once the partition is not held, or to why it still is. */
  async tried(topicId: Uuid, index: number): Promise<string | null> {
    return (await this.#held.get(keyOf(topicId, index))?.tried.promise) ?? null;
  }

  tick(): void {
    this.#firstImage ??= this.#parts.context.host.image;
    for (const [key, held] of this.#held) {
      if (this.#isCurrent(held) || this.#rewriting.has(key)) held.job.tick(0);
      else this.#held.delete(key);
    }
  }

  *problems(): Generator<Problem> {
    for (const { job, log } of this.#held.values()) {
      if (job.failure === null) continue;
      const reason = `it is offline until its end is found in the store: ${job.failure}`;
      yield { kind: "remote_read_failed", reason, topic: log.topic, partition: log.partition };
    }
  }

  /** A partition in its first epoch is new. */
  #epochIfEmptyLeader(log: Log): LeaderEpoch | null {
    if (!log.config.remoteStorageEnable || !log.isOpen || log.isOnDisk || log.logEndOffset > 0) return null;
    const { image, nodeId } = this.#parts.context.host;
    const state = image.topicById(log.topicId)?.partitions[log.partition];
    return state?.leader === nodeId && state.leaderEpoch > 0 ? state.leaderEpoch : null;
  }

  #isCurrent({ leaderEpoch, log }: Held): boolean {
    return this.#epochIfEmptyLeader(log) === leaderEpoch && this.#cleared.get(log) !== leaderEpoch;
  }

  async #attempt(held: Held): Promise<void> {
    const { context, released } = this.#parts;
    const { leaderEpoch, log, tried } = held;
    try {
      const start = this.#skipGivenUp(held, await this.#findStart(held));
      context.requireRunning();
      if (!this.#isCurrent(held)) return;
      if (start === null) this.#cleared.set(log, leaderEpoch);
      else await this.#continueAt(held, start);
    } catch (error) {
      tried.resolve(onlyKafkaErrors(error).message);
      throw error;
    } finally {
      if (!this.#isCurrent(held)) released(log.topicId);
      tried.resolve(null);
    }
  }

  /** A partition with no evidence of earlier records stays available during a store outage. */
  async #findStart({ leaderEpoch, log }: Held): Promise<RemoteStart | null> {
    const { catalog, context, directory, downloads } = this.#parts;
    const id = { topic: log.topic, topicId: log.topicId, index: log.partition };
    const isOlderThanDisk =
      directory.hasNewDirectory && (this.#firstImage ?? context.host.image).topicById(id.topicId) !== undefined;
    const isRecovered = leaderEpoch >= RECOVERY_EPOCHS;
    const isLost = directory.isLost(id.topic, id.index) || givenUpEnd(log) > 0;
    const isSuspect = isRecovered || isOlderThanDisk || isLost;
    await catalog.refresh(id).catch(onlyKafkaErrors);
    const isListed = catalog.listOf(id).finished.length > 0;
    if (!isSuspect && !isListed) return null;
    const start = await findStoredEnd(context, downloads, id, leaderEpoch);
    if (start !== null || !(isListed || isRecovered)) return start;
    const { notes, settings } = context;
    if (!isListed && (await notes.topic(id.topicId).read()) !== null) return null;
    throw new ObjectStoreError(`${locationText(settings)} lacks its segments: correct the bucket, prefix or mount`);
  }

  /** The records after the last upload are lost, and their offsets must not be assigned again. */
  #skipGivenUp({ leaderEpoch, log }: Held, stored: RemoteStart | null): RemoteStart | null {
    const to = givenUpEnd(log) as Offset;
    if (to === 0) return stored;
    if (stored === null) return { logStartOffset: to, localStartOffset: to, epochs: [], producers: null };
    const from = stored.localStartOffset;
    log.disk.replaceFile(`${log.dir}/${SALVAGE_NOTE_FILE}`, formatSalvageNote(from < to ? [{ from, to }] : []));
    if (to <= from) return stored;
    const filler = emptyBatch(to - from, this.#parts.context.clock.wallMs());
    stampBatch(filler, 0, from, leaderEpoch);
    return { ...stored, filler };
  }

  async #continueAt({ leaderEpoch, log: empty }: Held, start: RemoteStart): Promise<void> {
    const { context, directory } = this.#parts;
    const key = keyOf(empty.topicId, empty.partition);
    this.#rewriting.add(key);
    try {
      const log = await directory.restartLog(empty, start.localStartOffset, start);
      const abortedTransactions = await abortOpenTransactions(log, leaderEpoch);
      const fields = {
        topic: log.topic,
        partition: log.partition,
        offset: start.localStartOffset,
        abortedTransactions,
      };
      context.logger.warn("a partition without a local log continues behind its remote segments", fields);
    } finally {
      this.#rewriting.delete(key);
    }
  }
}

/** The markers of open transactions were never uploaded, and no coordinator resends them. Resolves to the count. */
async function abortOpenTransactions(log: Log, leaderEpoch: LeaderEpoch): Promise<number> {
  const open = [...log.producers.activeProducers()].filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0);
  for (const producer of open) {
    const coordinatorEpoch = Math.max(producer.coordinatorEpoch, 0);
    const result = log.appender.appendMarker(
      { ...producer, coordinatorEpoch, committed: false, transactionVersion: 0 },
      leaderEpoch,
    );
    if (!result.ok) throw new KafkaError(result.errorCode, result.message);
    await result.settled;
  }
  return open.length;
}

/** 0 unless the loss of the partition's directory was accepted. */
function givenUpEnd({ dir, disk }: Log): number {
  return Math.max(0, ...readSalvageNote(disk, dir).map(({ to }) => to));
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}
