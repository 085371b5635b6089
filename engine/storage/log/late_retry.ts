/**
 * Recognizes the retry of a batch that is older than those in the producer state. Clients limit their requests per
 * connection, so while an old leader's response is late, a producer can send the new leader any number of batches.
 * A low sequence alone does not prove that a batch is stored, because an unknown producer may begin at any sequence.
 */
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, CONTROL_BIT, crcOf } from "../../core/model/record_batch.ts";
import { ignore } from "../../io/async/wait.ts";
import { sequenceDistance } from "../producers/producer_entry.ts";
import type { DuplicateBatch, ProducerBatch, ProducerRefusal } from "../producers/producer_state.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { PendingRead } from "../segment/pending_read.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { floorIndex } from "./read_planner.ts";
import { rewriteHeader } from "./rewrite_header.ts";

/** Searches run on the event loop, so both their length and a data directory's rate are limited. */
const HEADERS_MAX = 8192;
const HEADERS_PER_MS = 50;
const BURST_MS = 100;

/** Clients retry after this error, and assume that the batch may be stored. */
const UNDECIDED: ProducerRefusal = {
  kind: "refused",
  errorCode: ErrorCode.REQUEST_TIMED_OUT,
  message: "the broker cannot tell yet whether this batch is a duplicate; retry it",
};

export interface LateRetry {
  readonly batch: ProducerBatch;
  readonly records: readonly Uint8Array[];
  /** The original cannot start after this offset. */
  readonly offsetMax: Offset;
}

/** Returns null if the log has no batch with the same producer, sequence and checksum within reach. */
export function findOriginal(
  environment: LogEnvironment,
  segments: readonly ReadableSegment[],
  { batch, records, offsetMax }: LateRetry,
): DuplicateBatch | ProducerRefusal | null {
  const { clock, retrySearches, scanner } = environment;
  if (segments.length === 0) return null;
  const nowMs = clock.monotonicMs();
  if (offsetMax >= segments.at(-1)!.readableEnd || retrySearches.spentUntilMs > nowMs + BURST_MS) return UNDECIDED;
  const search = new SequenceSearch(environment, segments, batch);
  try {
    if (!scanner.run(false, () => search.find(offsetMax) && hasSameChecksum(records, scanner))) return null;
    const { baseOffset, lastOffset, maxTimestamp: timestamp } = scanner;
    return { kind: "duplicate", baseOffset, lastOffset, timestamp };
  } catch (error) {
    if (error instanceof DiskFault || error instanceof KafkaError) return null;
    if (!(error instanceof PendingRead)) throw error;
    // No request waits for this read, so retries could otherwise queue any number of them on a disk that hangs.
    retrySearches.loading ??= error
      .loadOrFail()
      .catch(ignore)
      .finally(() => (retrySearches.loading = null));
    return UNDECIDED;
  } finally {
    retrySearches.spentUntilMs = Math.max(retrySearches.spentUntilMs, nowMs) + search.headersRead / HEADERS_PER_MS;
  }
}

/** The leader may have rewritten the original's attributes and maximum timestamp. */
function hasSameChecksum(records: readonly Uint8Array[], stored: HeaderScanner): boolean {
  const firstChunk = records[0]!;
  const header = new Uint8Array(firstChunk.subarray(0, BATCH_HEADER_BYTES));
  rewriteHeader([header, firstChunk.subarray(BATCH_HEADER_BYTES), ...records.slice(1)], stored);
  return crcOf(header, 0) === stored.crc;
}

/** An exponential search backwards, which works because a producer's sequences ascend with the offsets. */
class SequenceSearch {
  headersRead = 0;
  readonly #environment: LogEnvironment;
  readonly #segments: readonly ReadableSegment[];
  readonly #wanted: ProducerBatch;

  constructor(environment: LogEnvironment, segments: readonly ReadableSegment[], wanted: ProducerBatch) {
    this.#environment = environment;
    this.#segments = segments;
    this.#wanted = wanted;
  }

  /** Leaves the scanner on the batch that starts with the wanted sequence. */
  find(offsetMax: Offset): boolean {
    const { scanner } = this.#environment;
    const { baseSequence, producerEpoch } = this.#wanted;
    let low: number = this.#segments[0]!.baseOffset;
    let high: number = offsetMax;
    for (let span = 1; low <= high && this.headersRead < HEADERS_MAX; span *= 2) {
      const from = Math.max(high - span + 1, Math.floor((low + high) / 2)) as Offset;
      if (!this.#seekProducer(from, high)) {
        high = from - 1;
        continue;
      }
      const ahead = scanner.producerEpoch === producerEpoch ? sequenceDistance(baseSequence, scanner.baseSequence) : -1;
      if (ahead === 0) return true;
      if (ahead < 0) low = scanner.lastOffset + 1;
      else high = Math.min(from - 1, scanner.baseOffset - ahead);
    }
    return false;
  }

  /** Leaves the scanner on the producer's first data batch that has an offset in [from, to]. */
  #seekProducer(from: Offset, to: number): boolean {
    const { disk, scanner } = this.#environment;
    for (let index = floorIndex(this.#segments, from); index < this.#segments.length; index++) {
      const segment = this.#segments[index]!;
      if (segment.baseOffset > to) break;
      if (disk.hasThreads) segment.requireOpen?.(disk);
      if (positionOf(segment, Math.max(from, segment.baseOffset) as Offset, scanner) < 0) continue;
      do {
        if (++this.headersRead > HEADERS_MAX || scanner.baseOffset > to) return false;
        if (scanner.producerId === this.#wanted.producerId && (scanner.attributes & CONTROL_BIT) === 0) return true;
      } while (scanner.next());
    }
    return false;
  }
}
