import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { scans } from "../../io/scans.ts";
import { replayProducers } from "../producers/producer_replay.ts";
import { parseProducerSnapshot } from "../producers/producer_snapshot.ts";
import { ProducerState } from "../producers/producer_state.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import { SNAPSHOT_SUFFIX, TXN_INDEX_SUFFIX, parseSegmentFileName, segmentPath } from "../segment/segment_names.ts";
import { collectAborted } from "../segment/txn_index.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import type { ReadOnlyLog } from "./read_only_log.ts";

const LOADS_MAX = 20;

/**
 * The open and aborted transactions of another process's log. Its newest producer snapshot and its transaction indexes
 * tell the state at one offset, and the batch headers tell the rest. Throws DiskFault and KafkaError.
 */
export class ReadOnlyTransactions {
  readonly #log: ReadOnlyLog;
  readonly #scanner = new HeaderScanner();
  #producers: ProducerState | null = null;
  /** By the offset of the abort marker. An entry stays while a file that compaction has replaced can still be read. */
  readonly #aborted = new Map<Offset, AbortedTransaction>();

  constructor(log: ReadOnlyLog) {
    this.#log = log;
  }

  /** As of the log's last refresh. */
  get lastStableOffset(): Offset {
    const firstUnstable = this.#log.readableSegments.length === 0 ? null : this.#current().firstUnstableOffset;
    const { logEndOffset, logStartOffset } = this.#log;
    return Math.min(logEndOffset, Math.max(firstUnstable ?? Infinity, logStartOffset)) as Offset;
  }

  /** Those that overlap [from, upTo), below the last stable offset. Compaction may have removed their markers. */
  abortedIn(from: Offset, upTo: Offset): (AbortedTransaction & { readonly markerOffset: Offset })[] {
    return [...this.#aborted.values()]
      .filter(({ firstOffset, lastOffset }) => lastOffset >= from && firstOffset < upTo)
      .map((aborted) => ({ ...aborted, markerOffset: aborted.lastOffset }));
  }

  #current(): ProducerState {
    const known = this.#producers;
    const { logEndOffset, readableSegments } = this.#log;
    if (known?.endOffset === logEndOffset) return known;
    this.#producers = null;
    // Retention and compaction can remove markers from sealed segments.
    const canContinue =
      known !== null && known.endOffset >= readableSegments.at(-1)!.baseOffset && known.endOffset < logEndOffset;
    if (canContinue && this.#replay(known)) return (this.#producers = known);
    for (let loads = 0; loads < LOADS_MAX; loads++) {
      const loaded = this.#load();
      if (loaded !== null && this.#replay(loaded)) return (this.#producers = loaded);
    }
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the transactions of ${this.#log.dir} cannot be read`);
  }

  #replay(producers: ProducerState): boolean {
    const { logEndOffset, readableSegments } = this.#log;
    const isWhole = replayProducers(producers, readableSegments, this.#scanner, logEndOffset, this.#addAborted);
    producers.settle();
    producers.onHighWatermark(logEndOffset);
    return isWhole;
  }

  /** Null if the owner has renamed a file meanwhile. */
  #load(): ProducerState | null {
    const { dir, disk } = this.#log;
    const files = disk.list(dir).flatMap((name) => parseSegmentFileName(name) ?? []);
    const found: AbortedTransaction[] = [];
    for (const { baseOffset, kind, state } of files.filter((file) => file.kind === TXN_INDEX_SUFFIX)) {
      const bytes = disk.readAll(segmentPath(dir, baseOffset, kind) + state);
      if (bytes === null) return null;
      collectAborted(bytes, 0 as Offset, Infinity as Offset, found);
    }
    const { logEndOffset } = this.#log;
    // An open file may have aborted records that compaction has since dropped together with their index entries.
    this.#log.reopen();
    const snapshots = files.filter(
      ({ baseOffset, kind, state }) => kind === SNAPSHOT_SUFFIX && state === "" && baseOffset <= logEndOffset,
    );
    const producers = this.#fromSnapshot(snapshots.map(({ baseOffset }) => baseOffset));
    for (const offset of this.#aborted.keys()) {
      if (offset < this.#log.logStartOffset || offset >= producers.endOffset) this.#aborted.delete(offset);
    }
    found.filter(({ lastOffset }) => lastOffset < producers.endOffset).forEach(this.#addAborted);
    return producers;
  }

  #fromSnapshot(offsets: readonly Offset[]): ProducerState {
    const { dir, disk, logStartOffset } = this.#log;
    const producers = new ProducerState();
    producers.advanceTo(logStartOffset);
    for (const offset of offsets.filter((each) => each > logStartOffset).reverse()) {
      const bytes = disk.readAll(segmentPath(dir, offset, SNAPSHOT_SUFFIX));
      const snapshot = bytes && parseProducerSnapshot(bytes, scans().crc32c);
      if (snapshot?.ok !== true) continue;
      producers.load(snapshot.value, offset, 0 as TimestampMs);
      break;
    }
    return producers;
  }

  readonly #addAborted = (aborted: AbortedTransaction): void => void this.#aborted.set(aborted.lastOffset, aborted);
}
