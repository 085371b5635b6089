/**
 * Random keyed writes - plain, idempotent, in transactions, of every codec - with cleanings, restarts and kills
 * at random moments. Goal: whatever was cleaned, a consumer ends up with the same newest value of each key, sees
 * nothing that was aborted or never written, and no producer is told that it lost its place.
 */
import { describe, expect, test } from "bun:test";
import { CLEANER_FILE, OffsetCheckpoint, formatOffsetCheckpoint } from "../../../../engine/storage/log/checkpoint_file.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { clean, rangeOf, readSeen } from "../../../support/clean_harness.ts";
import { randomBits } from "../../../support/crash_states.ts";
import {
  DATA_DIR,
  LOG_DIR,
  appended,
  logProblems,
  makeBatch,
  marker,
  openLog,
  readBatches,
} from "../../../support/log_harness.ts";
import type { OpenedLog } from "../../../support/log_harness.ts";

const KEYS = 12;
const DELETE_RETENTION_MS = 1_000;
const STEPS = 70;
const SEEDS = 40;

interface Written {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
  readonly timestamp: number;
  /** Null: in no transaction. */
  readonly transaction: Transaction | null;
  /** When a cleaning first went over it. */
  firstCleanedMs: number | null;
}

interface Transaction {
  state: "open" | "committed" | "aborted";
}

interface Producer {
  readonly id: number;
  readonly isTransactional: boolean;
  epoch: number;
  nextSequence: number;
  hasWritten: boolean;
  open: Transaction | null;
}

const utf8 = new TextEncoder();

class Run {
  readonly #bits: () => number;
  readonly written: Written[] = [];
  readonly #producers: Producer[] = [];
  #opened: OpenedLog;
  #cleanedUpTo: number | null = null;
  #version = 0;
  cleanings = 0;

  constructor(seed: number) {
    this.#bits = randomBits(seed);
    for (let id = 1; id <= 4; id++) {
      this.#producers.push({ id, isTransactional: id > 2, epoch: 0, nextSequence: 0, hasWritten: false, open: null });
    }
    this.#opened = openLog({ config: this.#config });
  }

  get #config() {
    return {
      cleanupPolicy: ["compact"] as const,
      segmentBytes: 1200,
      indexIntervalBytes: 200,
      deleteRetentionMs: DELETE_RETENTION_MS,
      fileDeleteDelayMs: 50,
      flushMode: "commit" as const,
    };
  }

  below(bound: number): number {
    return this.#bits() % bound;
  }

  async step(): Promise<void> {
    const choice = this.below(100);
    if (choice < 45) await this.#write(null);
    else if (choice < 78) await this.#write(this.#producers[this.below(this.#producers.length)]!);
    else if (choice < 84) this.#opened.clock.advance(this.below(600));
    else if (choice < 94) await this.clean();
    else await this.#reopen(choice >= 96);
  }

  async #write(producer: Producer | null): Promise<void> {
    const { clock, log } = this.#opened;
    if (producer?.open != null && this.below(3) === 0) return this.#end(producer, this.below(2) === 0);
    const codec = [Codec.none, Codec.none, Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd][this.below(6)]!;
    const records = Array.from({ length: 1 + this.below(4) }, () => ({
      key: `k${this.below(KEYS)}`,
      value: this.below(5) === 0 ? null : `v${this.#version++}`,
      timestamp: clock.wallMs() - this.below(50),
    }));
    let attributes = 0;
    if (producer?.isTransactional === true) {
      producer.open ??= { state: "open" };
      attributes = batch.TRANSACTIONAL_BIT;
    }
    const bytes = makeBatch(
      records.map(({ key, value, timestamp }) => ({
        key: utf8.encode(key),
        value: value === null ? null : utf8.encode(value),
        timestamp,
      })),
      producer === null ? { codec } : {
        codec,
        attributes,
        producerId: producer.id,
        producerEpoch: producer.epoch,
        baseSequence: producer.nextSequence,
      },
    );
    const result = appended(log, bytes);
    expect(result.duplicate).toBe(false);
    clock.endTick();
    await result.settled;
    if (producer !== null) {
      producer.nextSequence += records.length;
      producer.hasWritten = true;
    }
    records.forEach((record, index) => {
      const transaction = producer?.open ?? null;
      this.written.push({ ...record, offset: result.baseOffset + index, transaction, firstCleanedMs: null });
    });
  }

  async #end(producer: Producer, isAbort: boolean): Promise<void> {
    const { clock, log } = this.#opened;
    const isNewEpoch = this.below(2) === 0; // transaction version 2 raises it with every end
    if (isNewEpoch) {
      producer.epoch++;
      producer.nextSequence = 0;
    }
    const result = appended(log, marker(producer.id, producer.epoch, isAbort), "coordinator");
    clock.endTick();
    await result.settled;
    log.producers.onHighWatermark(log.stableOffset);
    producer.open!.state = isAbort ? "aborted" : "committed";
    producer.open = null;
  }

  async clean(withRoom = this.below(3) > 0): Promise<void> {
    const { clock, disk, environment, log } = this.#opened;
    log.roll();
    clock.endTick();
    await log.flush();
    const range = rangeOf(log, this.#cleanedUpTo, clock.wallMs());
    if (range.dirtyBytes === 0) return;
    const checkpoint = (offset: number) => {
      const content = new OffsetCheckpoint();
      content.set("t", 0, offset as never);
      disk.replaceFile(`${DATA_DIR}/${CLEANER_FILE}`, formatOffsetCheckpoint(content));
    };
    const before = log.logEndOffset;
    const ends = log.sealedSegments.map((segment) => segment.nextOffset);
    const result = await clean(log, environment, {
      cleanedUpTo: this.#cleanedUpTo,
      // At times too few slots for all keys: then part of the range stays dirty.
      settings: {
        dedupeBufferBytes: withRoom ? 1 << 20 : 24 * [5, 11][this.below(2)]!,
        loadFactor: [0.3, 0.9][this.below(2)]!,
        ioBufferBytes: 2 << this.below(14),
      },
      beforeFirstSwap: async () => checkpoint(range.firstDirtyOffset),
    });
    checkpoint(result.endOffset);
    this.#cleanedUpTo = result.endOffset;
    this.cleanings++;
    expect(log.logEndOffset).toBe(before);
    // What lies behind it in the last segment was written anew as well, as it was.
    const rewrittenEnd = ends.find((end) => end >= result.endOffset)!;
    for (const record of this.written) {
      if (record.offset < rewrittenEnd) record.firstCleanedMs ??= clock.wallMs();
    }
    if (this.below(2) === 0) clock.advance(60); // what was replaced is removed
    this.verify();
  }

  async #reopen(isKill: boolean, forgetsSnapshots = this.below(2) === 0): Promise<void> {
    const { clock, disk, log } = this.#opened;
    const { recoveryPoint } = log;
    if (!isKill) await log.close();
    const after = isKill ? disk.kill() : disk;
    // Without snapshots it is the batches, kept for nothing else, that tell of the producers.
    const names = after.isDirectory(LOG_DIR) ? after.list(LOG_DIR) : [];
    const snapshots = names.filter((name) => name.endsWith(".snapshot"));
    if (isKill && forgetsSnapshots) for (const name of snapshots) after.remove(`${LOG_DIR}/${name}`);
    this.#opened = openLog({
      disk: after,
      clock,
      config: this.#config,
      cleanStop: !isKill,
      recoveryPoint: isKill ? recoveryPoint : log.logEndOffset,
    });
    this.#opened.log.producers.onHighWatermark(this.#opened.log.stableOffset);
    this.verify();
  }

  verify(): void {
    const { clock, disk, log } = this.#opened;
    expect(logProblems(disk)).toEqual([]);
    const offsets = readBatches(log).flatMap(({ baseOffset, lastOffset }) => [baseOffset, lastOffset]);
    expect(offsets).toEqual(offsets.toSorted((one, other) => one - other));
    const isOpen = this.#producers.some((producer) => producer.open !== null);
    expect(log.firstUnstableOffset !== null).toBe(isOpen);
    for (const { epoch, hasWritten, id } of this.#producers) {
      if (!hasWritten) continue;
      // A marker without its record keeps its place, but no epoch is read from it: as in Kafka.
      expect(log.producers.lastOf(id)?.producerEpoch).toBeWithin(-1, epoch + 1);
    }
    const byOffset = new Map(this.written.map((record) => [record.offset, record]));
    const check = (isolation: "committed" | "uncommitted", isVisible: (record: Written) => boolean) => {
      const bound = isolation === "committed" ? log.firstUnstableOffset ?? Infinity : Infinity;
      const seen = readSeen(log, isolation);
      for (const record of seen) {
        const known = byOffset.get(record.offset)!;
        expect([isolation, record.offset, record.key, record.value, record.timestamp])
          .toEqual([isolation, known.offset, known.key, known.value, known.timestamp]);
        expect([isolation, record.offset, isVisible(known)]).toEqual([isolation, record.offset, true]);
      }
      const newest = new Map<string, Written>();
      for (const record of this.written) {
        const isAborted = record.transaction?.state === "aborted";
        if (isVisible(record) && !isAborted && record.offset < bound) newest.set(record.key, record);
      }
      // Aborted data may go, or still be there, and is nobody's newest value.
      const newestSeen = new Map(
        seen.filter(({ offset }) => byOffset.get(offset)!.transaction?.state !== "aborted")
          .map((record) => [record.key!, record]),
      );
      for (const [key, record] of newest) {
        const found = newestSeen.get(key);
        const mayBeGone = record.value === null && record.firstCleanedMs !== null &&
          clock.wallMs() >= record.firstCleanedMs + DELETE_RETENTION_MS;
        if (found === undefined && mayBeGone) continue;
        expect([isolation, key, found?.offset]).toEqual([isolation, key, record.offset]);
      }
    };
    check("committed", ({ transaction }) => transaction === null || transaction.state === "committed");
    check("uncommitted", () => true);
  }

  get sizeBytes(): number {
    return this.#opened.log.sizeBytes;
  }

  get seen(): number {
    return readSeen(this.#opened.log).length;
  }

  /** Ends what is open, lets all time limits pass, and cleans until nothing more goes. */
  async finish(): Promise<void> {
    for (const producer of this.#producers) if (producer.open !== null) await this.#end(producer, true);
    for (let round = 0; round < 4; round++) {
      await this.#write(null);
      this.#opened.clock.advance(DELETE_RETENTION_MS);
      await this.clean(true);
    }
    await this.#reopen(true, true);
    for (const producer of this.#producers) await this.#write(producer);
  }
}

describe("cleaning at random moments", () => {
  test("leaves the newest value of each key, and every producer its place", async () => {
    let cleanings = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const run = new Run(seed);
      try {
        for (let step = 0; step < STEPS; step++) await run.step();
        run.verify();
        await run.finish();
        // Each key at most once in what is clean, and what the last cleanings could not reach.
        expect(run.seen).toBeLessThan(KEYS * 4);
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
      cleanings += run.cleanings;
    }
    expect(cleanings).toBeGreaterThan(SEEDS * 5);
  }, 180_000);
});
