import { RunScan, SCAN_PARTIAL } from "../../../native/scan.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { ATTRIBUTES_AT, BATCH_HEADER_BYTES, crcOf } from "../../core/model/record_batch.ts";
import type { Clock } from "../../io/clock.ts";
import type { ByteSource } from "../../io/object_store.ts";
import { scans } from "../../io/scans.ts";
import { Turn } from "../../io/async/turn.ts";
import { isStrayEpoch } from "../segment/segment_lookup.ts";
import type { Boundary } from "../segment/verified_bytes.ts";
import { LEGACY_BYTES_MAX, headerAt } from "./batch_header.ts";
import { scanStored } from "./run_scan.ts";

export interface VerifiedBatch {
  readonly position: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly maxTimestamp: number;
  readonly leaderEpoch: number;
}

export interface ExpectedBatches {
  /** Names the source in error messages. */
  readonly name: string;
  /** All offsets lie in [from, upTo). */
  readonly from: number;
  readonly upTo: number;
  /** Called for each batch in order. False: it is damaged. */
  accept(batch: VerifiedBatch): boolean;
}

/** A batch whose first bytes have been taken. */
interface OpenBatch {
  readonly batch: VerifiedBatch;
  readonly end: number;
  readonly storedCrc: number;
  crc: number;
}

const STEP_BYTES = 512 * 1024;
const TURN_MS = 0.5;

/** Shared because its rows are large. No caller uses them across an await. */
let sharedScan: RunScan | null = null;

/**
 * BatchVerifier: checks the checksums and offsets of consecutive batches, which it is given in pieces. A corrupt length
 * may claim a gigabyte, so no batch has to come whole.
 *
 * No checksum covers a base offset or a leader epoch. A batch behind a gap, or with a new epoch, therefore counts only
 * once the next one is in order.
 */
export class BatchVerifier {
  /** The next piece starts here, and has at least `neededBytes`. */
  position: number;
  neededBytes = BATCH_HEADER_BYTES;
  /** All batches before it are intact. */
  readonly verified: { position: number; nextOffset: Offset; epoch: number };
  /** Why the batch at `verified` is not. */
  flaw: string | null = null;
  readonly #end: Boundary;
  readonly #accept: ExpectedBatches["accept"] | null;
  /** Behind the last batch with a right checksum. */
  #lastEnd: number;
  #least: number;
  #epoch: number;
  #open: OpenBatch | null = null;

  constructor(start: Boundary, end: Boundary, accept: ExpectedBatches["accept"] | null = null) {
    this.position = this.#lastEnd = start.position;
    this.#least = start.nextOffset;
    this.#epoch = start.epoch ?? NO_EPOCH;
    this.verified = { position: start.position, nextOffset: start.nextOffset, epoch: this.#epoch };
    this.#end = end;
    this.#accept = accept;
  }

  get isDamaged(): boolean {
    return this.flaw !== null;
  }

  /** Where the batch ends that it is in the middle of. */
  get openEnd(): number {
    return this.#open?.end ?? this.position;
  }

  /** `piece` is shorter than `asked` if the file ends early. */
  take(piece: Uint8Array, asked: number): void {
    const start = this.position;
    this.neededBytes = BATCH_HEADER_BYTES;
    if (this.#open !== null) this.#continueOpen(this.#open, piece);
    while (this.position < start + piece.length && !this.isDamaged) {
      if (!this.#scan(piece.subarray(this.position - start))) break;
    }
    if (piece.length < asked && !this.isDamaged) this.#failChecksum();
  }

  /** False: it needs another piece. */
  #scan(bytes: Uint8Array): boolean {
    const start = this.position;
    const isAll = start + bytes.length >= this.#end.position;
    if (bytes.length < BATCH_HEADER_BYTES && !isAll) return false;
    const scan = (sharedScan ??= new RunScan());
    const result = scanStored(scans(), bytes, bytes.length, scan);
    for (let row = 0; row < scan.count && !this.isDamaged; row++) {
      this.#note(batchAt(scan, row, start), start + scan.position[row]! + scan.size[row]!);
    }
    this.position += scan.stoppedAt;
    // What has stopped the scan is evaluated by the next one, which starts there and tells the formats apart.
    if (scan.count > 0) return true;
    const isTruncated = result === SCAN_PARTIAL && !isAll && this.position + scan.neededBytes <= this.#end.position;
    if (isTruncated) this.#beginOpen(bytes);
    else this.#failChecksum();
    return false;
  }

  #beginOpen(bytes: Uint8Array): void {
    const header = headerAt(bytes, 0);
    if (header === null || (header.isLegacy && header.sizeBytes > LEGACY_BYTES_MAX)) return this.#failChecksum();
    if (header.isLegacy) {
      this.neededBytes = header.sizeBytes;
      return;
    }
    const batch = { ...header, position: this.position, leaderEpoch: header.epoch };
    const crc = scans().crc32c(bytes, ATTRIBUTES_AT, bytes.length);
    this.#open = { batch, end: this.position + header.sizeBytes, storedCrc: crcOf(bytes, 0), crc };
    this.position += bytes.length;
  }

  #continueOpen(open: OpenBatch, piece: Uint8Array): void {
    const length = Math.min(piece.length, open.end - this.position);
    open.crc = scans().crc32c(piece, 0, length, open.crc);
    this.position += length;
    if (this.position < open.end) return;
    this.#open = null;
    if (open.crc === open.storedCrc) this.#note(open.batch, open.end);
    else this.#failChecksum();
  }

  #note(batch: VerifiedBatch, end: number): void {
    const { baseOffset, lastOffset, leaderEpoch } = batch;
    if (isStrayEpoch(this.verified.epoch, this.#epoch, leaderEpoch)) {
      this.flaw = "its leader epoch is out of order";
      return;
    }
    const isInOrder = baseOffset >= this.#least && lastOffset >= baseOffset;
    if (isInOrder) this.#confirm();
    if (!isInOrder || lastOffset >= this.#end.nextOffset || this.#accept?.(batch) === false) {
      this.flaw = "its offset is out of order";
      return;
    }
    const isContinued = baseOffset === this.#least && (leaderEpoch === this.#epoch || this.#epoch === NO_EPOCH);
    const isCertain = isContinued || end === this.#end.position;
    this.#epoch = leaderEpoch;
    this.#least = lastOffset + 1;
    this.#lastEnd = end;
    if (isCertain) this.#confirm();
  }

  #confirm(): void {
    this.verified.position = this.#lastEnd;
    this.verified.nextOffset = this.#least as Offset;
    this.verified.epoch = this.#epoch;
  }

  #failChecksum(): void {
    this.#confirm();
    this.flaw = "its CRC does not match";
  }
}

/** Rejects with CORRUPT_MESSAGE unless `source` is whole batches with right checksums and rising offsets. */
export async function verifyBatches(source: ByteSource, expected: ExpectedBatches, clock: Clock): Promise<void> {
  const { sizeBytes } = source;
  const start = { position: 0, nextOffset: expected.from as Offset };
  const end = { position: sizeBytes, nextOffset: expected.upTo as Offset };
  const verifier = new BatchVerifier(start, end, (batch) => expected.accept(batch));
  const turn = new Turn(clock, TURN_MS);
  let bytes: Uint8Array | undefined;
  while (verifier.verified.position < sizeBytes) {
    if (turn.isOver) await turn.next();
    const { neededBytes, position } = verifier;
    const length = Math.min(Math.max(STEP_BYTES, neededBytes), sizeBytes - position);
    bytes = await source.read({ position, length }, bytes);
    verifier.take(bytes, length);
    if (!verifier.isDamaged) continue;
    const text = `${expected.name} is damaged at byte ${verifier.verified.position}`;
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, text);
  }
}

function batchAt(scan: RunScan, row: number, start: number): VerifiedBatch {
  return {
    position: start + scan.position[row]!,
    baseOffset: scan.baseOffset[row]!,
    lastOffset: scan.lastOffset[row]!,
    maxTimestamp: scan.maxTimestamp[row]!,
    leaderEpoch: scan.leaderEpoch[row]!,
  };
}
